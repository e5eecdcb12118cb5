package embedded_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/process"
)

// gate is a service that blocks a startup phase until f returns.
type gate struct {
	phase lifecycle.Phase
	f     func(context.Context) error
}

// Name implements process.Service.
func (g gate) Name() string { return "test-svc" }

// Build implements process.Service.
func (g gate) Build(env *process.Env) error {
	env.Hold(g.phase, "held", g.f)
	return nil
}

// launch starts the four services together with g.
func launch(t *testing.T, g gate) (*process.Process, *embedded.Services) {
	t.Helper()
	services := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: "secret"})
	p, err := process.Start(process.Options{Name: "nodedb", DataDir: t.TempDir()}, append(services.All, g)...)
	if err != nil {
		t.Fatal(err)
	}
	return p, services
}

// While startup is blocked in any phase, clients immediately get cannot_connect_now (57P03). The
// first statement after startup succeeds.
func TestClientsAreToldThatItStarts(t *testing.T) {
	for _, phase := range []lifecycle.Phase{lifecycle.WarmPeers, lifecycle.HealthLoop, lifecycle.GatewayEnable} {
		t.Run(phase.String(), func(t *testing.T) {
			entered, release := make(chan struct{}), make(chan struct{})
			p, services := launch(t, gate{phase, func(ctx context.Context) error {
				close(entered)
				select {
				case <-release:
					return nil
				case <-ctx.Done():
					return context.Cause(ctx)
				}
			}})
			<-entered
			dsn := embedded.DSN(services.Frontend.PGAddr().String(), "secret")
			began := time.Now()
			_, err := pgx.Connect(t.Context(), dsn)
			var refused *pgconn.PgError
			if !errors.As(err, &refused) || refused.Code != "57P03" {
				t.Errorf("while it starts: got %v, want 57P03", err)
			}
			t.Logf("refused after %v", time.Since(began).Round(100*time.Microsecond))
			close(release)
			if err := p.Ready(t.Context()); err != nil {
				t.Fatal(err)
			}
			conn, err := pgx.Connect(t.Context(), dsn)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close(context.Background())
			var one int
			if err := conn.QueryRow(t.Context(), "SELECT 1").Scan(&one); err != nil || one != 1 {
				t.Errorf("the first statement: got %d, %v", one, err)
			}
			if err := p.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
}

// A component that fails or panics during startup ends the process, and every waiter receives the
// cause.
func TestAGateThatFailsEndsTheStart(t *testing.T) {
	for name, f := range map[string]func(context.Context) error{
		"fails":  func(context.Context) error { return errors.New("no luck") },
		"panics": func(context.Context) error { panic("no luck") },
	} {
		for phase := lifecycle.WALRecovery; phase < lifecycle.Failed; phase++ {
			t.Run(name+" in "+phase.String(), func(t *testing.T) {
				p, _ := launch(t, gate{phase, f})
				for what, err := range map[string]error{"Ready": p.Ready(t.Context()), "Wait": p.Wait()} {
					if err == nil || !strings.Contains(err.Error(), "no luck") || !strings.Contains(err.Error(), phase.String()) {
						t.Errorf("%s returned %v", what, err)
					}
				}
			})
		}
	}
}
