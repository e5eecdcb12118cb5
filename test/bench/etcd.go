package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// etcd is a three-member etcd cluster on loopback, without TLS. With its default settings, writes
// are durable when they are acknowledged.
type etcd struct {
	leader string // client URL
	pids   []int
}

// startEtcd starts the members and waits for a leader.
func startEtcd(o *owner) (*etcd, error) {
	bin, err := exec.LookPath("etcd")
	if err != nil {
		return nil, skipped("etcd is missing (Debian: etcd-server)")
	}
	const members = 3
	var clients, peers, cluster [members]string
	for i := range members {
		for _, url := range []*string{&clients[i], &peers[i]} {
			port, err := freePort()
			if err != nil {
				return nil, err
			}
			*url = "http://127.0.0.1:" + port
		}
		cluster[i] = fmt.Sprintf("e%d=%s", i, peers[i])
	}
	e := &etcd{}
	for i := range members {
		cmd := exec.Command(bin, "--name", fmt.Sprintf("e%d", i), "--data-dir", filepath.Join(o.TempDir(), "data"),
			"--listen-client-urls", clients[i], "--advertise-client-urls", clients[i],
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
			"--initial-cluster", strings.Join(cluster[:], ","), "--logger", "zap", "--log-level", "panic")
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			return nil, err
		}
		e.pids = append(e.pids, cmd.Process.Pid)
		o.Cleanup(func() {
			cmd.Process.Kill()
			cmd.Wait()
		})
	}
	c, err := dialEtcd(clients[:]...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for until := time.Now().Add(30 * time.Second); ; {
		for _, url := range clients {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			s, err := c.Status(ctx, url)
			cancel()
			if err == nil && s.Leader != 0 && s.Leader == s.Header.MemberId {
				e.leader = url
				return e, nil
			}
		}
		if time.Now().After(until) {
			return nil, fmt.Errorf("etcd has no leader after 30 s")
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func dialEtcd(urls ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: urls, DialTimeout: 10 * time.Second, Logger: zap.NewNop()})
}

// newClient returns a client with its own connection to the leader, which saves etcd a forwarding hop.
func (e *etcd) newClient(o *owner) (client, error) {
	c, err := dialEtcd(e.leader)
	if err != nil {
		return client{}, err
	}
	o.Cleanup(func() { c.Close() })
	return client{
		put: func(key string, value []byte) error {
			_, err := c.Put(context.Background(), key, string(value))
			return err
		},
		get: func(key string) (int, error) { // linearizable by default
			r, err := c.Get(context.Background(), key)
			if err != nil || len(r.Kvs) == 0 {
				return 0, err
			}
			return len(r.Kvs[0].Value), nil
		},
	}, nil
}
