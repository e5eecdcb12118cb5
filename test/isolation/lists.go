package isolation

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// lists appends to and reads several lists in REPEATABLE READ transactions. Each element is
// appended only once, so a read reveals the order of the writers, and the dependency graph can be
// checked (Kingsbury and Alvaro, "Elle", 2020). Snapshot isolation allows no cycle with fewer than
// two anti-dependencies. The real-time order that clients observe also counts as a dependency.
type lists struct {
	next atomic.Int64
	mu   sync.Mutex
	txs  []*listTx
}

// listTx records what a transaction appended, and what it read from keys before appending to them.
type listTx struct {
	begin, end int64
	unknown    bool
	aborted    bool
	appends    map[int]int64
	reads      map[int][]int64
}

const listKeys = 6

func (*lists) name() string                   { return "lists" }
func (*lists) detectableFault() faultInjector { return faultInjector{stale: true} }

func (*lists) setup() []string {
	return []string{
		"CREATE TABLE lists (id int PRIMARY KEY, v text)",
		fmt.Sprintf("INSERT INTO lists SELECT g, '' FROM generate_series(0, %d) g", listKeys-1),
	}
}

func parseList(s string) (l []int64) {
	for _, f := range strings.Fields(s) {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return []int64{-1}
		}
		l = append(l, n)
	}
	return l
}

func (w *lists) clients() (fs []func(context.Context, *client) error) {
	for range 4 {
		fs = append(fs, func(ctx context.Context, c *client) error {
			tx := &listTx{begin: nanosSinceEpoch(), appends: map[int]int64{}, reads: map[int][]int64{}}
			err := c.inTransaction(ctx, "REPEATABLE READ", func() error {
				keys := c.rng.Perm(listKeys)
				for _, k := range keys[:1+c.rng.IntN(3)] {
					got, _, err := c.execStatement(ctx, "SELECT v FROM lists WHERE id = $1", k)
					if err != nil {
						return err
					}
					tx.reads[k] = parseList(got[0][0])
				}
				for _, k := range keys[1 : 1+c.rng.IntN(3)] {
					e := w.next.Add(1)
					tx.appends[k] = e
					if _, _, err := c.execStatement(ctx, "UPDATE lists SET v = v || $1 WHERE id = $2", fmt.Sprint(" ", e), k); err != nil {
						return err
					}
				}
				return nil
			})
			tx.end = nanosSinceEpoch()
			switch {
			case errors.Is(err, errUnknown):
				tx.unknown, tx.end = true, math.MaxInt64
			case err != nil:
				tx.aborted = true
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			w.txs = append(w.txs, tx)
			return err
		})
	}
	return fs
}

func (w *lists) check(ctx context.Context, c *client) error {
	final := map[int][]int64{}
	for k := range listKeys {
		got, _, err := c.execStatement(ctx, "SELECT v FROM lists WHERE id = $1", k)
		if err != nil {
			return err
		}
		final[k] = parseList(got[0][0])
	}
	return checkLists(w.txs, final)
}

// checkLists checks a history of transactions against the final lists.
func checkLists(all []*listTx, final map[int][]int64) error {
	place := map[int64]int{} // element -> its index in its list
	for k, l := range final {
		for i, e := range l {
			if _, twice := place[e]; twice {
				return fmt.Errorf("list %d has %d twice", k, e)
			}
			place[e] = i
		}
	}
	author := map[int64]int{} // element -> its transaction
	var txs []*listTx
	for _, tx := range all {
		there := 0
		for k, e := range tx.appends {
			if i, ok := place[e]; ok && final[k][i] == e {
				there++
			}
		}
		switch {
		case tx.aborted && there > 0:
			return fmt.Errorf("an aborted transaction's append is visible: %v", tx.appends)
		case there != 0 && there != len(tx.appends):
			return fmt.Errorf("a transaction is only partly visible: %v", tx.appends)
		case !tx.aborted && !tx.unknown && there != len(tx.appends):
			return fmt.Errorf("a committed transaction's append is lost: %v", tx.appends)
		case tx.aborted || there == 0 && tx.unknown:
			continue
		}
		for _, e := range tx.appends {
			author[e] = len(txs)
		}
		txs = append(txs, tx)
	}
	n := len(txs)
	g := make([][]int, n) // write-write and write-read dependencies
	type edge struct{ from, to int }
	var anti []edge
	for i, tx := range txs {
		for k, l := range tx.reads {
			if len(l) > len(final[k]) || !slices.Equal(l, final[k][:len(l)]) {
				return fmt.Errorf("a read of list %d is not a prefix of the final list: %v", k, l)
			}
			if len(l) > 0 {
				if a := author[l[len(l)-1]]; a != i {
					g[a] = append(g[a], i)
				}
			}
			if len(l) < len(final[k]) {
				if b := author[final[k][len(l)]]; b != i {
					anti = append(anti, edge{i, b})
				}
			}
		}
	}
	for _, l := range final {
		for i := 1; i < len(l); i++ {
			if a, b := author[l[i-1]], author[l[i]]; a != b {
				g[a] = append(g[a], b)
			}
		}
	}
	// Add real-time edges to each transaction from those that ended before it began. Auxiliary nodes
	// keep the number of edges linear: node n+i represents the i-th end, and follows both that
	// transaction and the previous auxiliary node.
	ends := make([]int, n)
	for i := range ends {
		ends[i] = i
	}
	sort.Slice(ends, func(a, b int) bool { return txs[ends[a]].end < txs[ends[b]].end })
	for i, t := range ends {
		g[t] = append(g[t], n+i)
		g = append(g, nil)
		if i > 0 {
			g[n+i-1] = append(g[n+i-1], n+i)
		}
	}
	for i, tx := range txs {
		before := sort.Search(n, func(j int) bool { return txs[ends[j]].end >= tx.begin })
		if before > 0 {
			g[n+before-1] = append(g[n+before-1], i)
		}
	}
	mark := make([]int, len(g)) // the last search that visited each node
	reaches := func(search, from, to int) bool {
		stack := []int{from}
		mark[from] = search
		for len(stack) > 0 {
			x := stack[len(stack)-1]
			stack = stack[:len(stack)-1]
			for _, y := range g[x] {
				if y == to {
					return true
				}
				if mark[y] != search {
					mark[y] = search
					stack = append(stack, y)
				}
			}
		}
		return false
	}
	search := 0
	for i := range txs {
		if search++; reaches(search, i, i) {
			return fmt.Errorf("a transaction depends on itself: it read %v and appended %v", txs[i].reads, txs[i].appends)
		}
	}
	for _, e := range anti {
		if search++; reaches(search, e.to, e.from) {
			return fmt.Errorf("a transaction read %v, and did not see one that it depends on, which appended %v", txs[e.from].reads, txs[e.to].appends)
		}
	}
	return nil
}
