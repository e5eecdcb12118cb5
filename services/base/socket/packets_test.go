package socket

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/net/ipv4"
)

// socketOfPackets has the methods that package quic calls on a connection.
type socketOfPackets interface {
	net.PacketConn
	ReadBatch(ms []ipv4.Message, flags int) (int, error)
	WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error)
}

// Packets arrive intact and with the right sender address, for both address families.
func TestPackets(t *testing.T) {
	for _, hosts := range [][2]string{{"127.0.0.1", "127.0.0.1"}, {"::1", "::1"}, {"::", "127.0.0.1"}, {"", "127.0.0.1"}} {
		t.Run(fmt.Sprint(hosts), func(t *testing.T) {
			var ends [2]socketOfPackets
			var at [2]*net.UDPAddr
			for i, h := range hosts {
				udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(h)})
				if err != nil {
					t.Skip(err) // a machine without IPv6
				}
				defer udp.Close()
				s, ok := Packets(udp).(socketOfPackets)
				if !ok {
					t.Skip("a socket of package net")
				}
				ends[i], at[i] = s, udp.LocalAddr().(*net.UDPAddr)
				if at[i].IP.IsUnspecified() {
					at[i] = &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: at[i].Port}
				}
			}
			ms := make([]ipv4.Message, 8)
			for i := range ms {
				ms[i].Buffers, ms[i].OOB = [][]byte{make([]byte, 1500)}, make([]byte, 128)
			}
			for from, s := range ends {
				to := 1 - from
				const sent = 20
				for i := range sent {
					b := bytes.Repeat([]byte{byte(i + 1)}, i+1)
					if n, _, err := s.WriteMsgUDP(b, nil, at[to]); n != len(b) || err != nil {
						t.Fatalf("sent %d of %d bytes: %v", n, len(b), err)
					}
				}
				for got := 0; got < sent; {
					n, err := ends[to].ReadBatch(ms, 0)
					if n == 0 || err != nil {
						t.Fatalf("received %d: %v", n, err)
					}
					for _, m := range ms[:n] {
						got++
						if want := bytes.Repeat([]byte{byte(got)}, got); !bytes.Equal(m.Buffers[0][:m.N], want) {
							t.Errorf("packet %d is %x", got, m.Buffers[0][:m.N])
						}
						if a, ok := m.Addr.(*net.UDPAddr); !ok || !a.IP.Equal(at[from].IP) || a.Port != at[from].Port {
							t.Errorf("from %v, want %v", m.Addr, at[from])
						}
					}
				}
			}
			s := ends[0]
			s.SetReadDeadline(time.Now())
			if _, err := s.ReadBatch(ms, 0); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("read after the deadline: %v", err)
			}
			if _, _, err := s.WriteMsgUDP(make([]byte, 1<<17), nil, at[1]); err == nil {
				t.Error("a packet of 128 KiB was sent")
			}
			s.Close()
			if _, err := s.ReadBatch(ms, 0); !errors.Is(err, net.ErrClosed) {
				t.Errorf("read after close: %v", err)
			}
			if _, _, err := s.WriteMsgUDP([]byte("x"), nil, at[1]); !errors.Is(err, net.ErrClosed) {
				t.Errorf("write after close: %v", err)
			}
		})
	}
}
