package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/kafkaconnect"
	"github.com/troupe-mq/troupe/wire/client"
)

func debezium() suite {
	jars, rows := "", 0
	return suite{
		name:  "debezium",
		short: "Copy a table of PostgreSQL with Kafka Connect and Debezium",
		long: `Copy a table of PostgreSQL with Kafka Connect and Debezium, while rows are added, and while brokers and workers are killed.

The suite fails unless each row becomes exactly one record, in the order of the rows. It needs Java 17, Maven and PostgreSQL
(Debian's package postgresql). Maven downloads Debezium.`,
		example: "debezium",

		brokers: 3, killEvery: 20 * time.Second,
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&rows, "rows", 20_000, "`number` of rows to add")
		},
		prepare: func(ctx context.Context, _ *bed) error {
			target, err := testbed.Maven(ctx, "bench/suites/debezium")
			jars = filepath.Join(target, "lib")
			return err
		},
		run: func(ctx context.Context, b *bed) ([]result, error) {
			return b.runOnlyTest(ctx, "Debezium copies each row exactly once", func() error { return b.copyTable(ctx, jars, rows) })
		},
	}
}

const (
	tableConnector = "orders"
	tableTopic     = "shop.public.orders"
)

// copyTable adds rows to a table while two workers copy it. After each tenth of the rows, it kills the worker that runs the
// connector's task.
func (b *bed) copyTable(ctx context.Context, jars string, rows int) error {
	db, err := startPostgres(ctx, b)
	if err != nil {
		return err
	}
	defer db.stop()
	workers := &pair{b: b, jars: jars}
	defer workers.stop()
	if err := errors.Join(workers.start(0), workers.start(1), db.execute(ctx, "create table orders (id int primary key)")); err != nil {
		return err
	}
	if err := b.client.CreateTopic(ctx, client.NewTopic{Name: tableTopic, Partitions: 1}); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(db.address)
	if err != nil {
		return err
	}
	if err := workers.each[0].Create(ctx, tableConnector, map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "exactly.once.support": "required",
		"database.hostname": host, "database.port": port, "database.user": db.user, "database.password": db.user, "database.dbname": "postgres",
		"plugin.name": "pgoutput", "topic.prefix": "shop", "table.include.list": "public.orders", "errors.retry.timeout": "-1",
	}); err != nil {
		return err
	}
	add := func(first, end int) error {
		if err := db.execute(ctx, fmt.Sprintf("insert into orders select generate_series(%d, %d)", first, end-1)); err != nil {
			return err
		}
		return b.readRows(ctx, end-1)
	}
	// Debezium first copies the rows that exist at its start. If it is killed meanwhile, it copies them again. So before the first
	// kill, the test waits until Debezium has copied a row that was added later.
	if err := add(0, 1); err != nil {
		return err
	}
	next := 1
	for step := range 10 {
		if err := add(next, next+1); err != nil {
			return err
		}
		end := max(rows*(step+1)/10, next+2)
		if err := db.execute(ctx, fmt.Sprintf("insert into orders select generate_series(%d, %d)", next+1, end-1)); err != nil {
			return err
		}
		next = end
		if err := workers.killBusy(ctx); err != nil {
			return err
		}
	}
	return add(next, next+1)
}

// pair is a Connect cluster of two workers.
type pair struct {
	b    *bed
	jars string
	each [2]*kafkaconnect.Worker
}

func (p *pair) start(i int) (err error) {
	const format = "org.apache.kafka.connect.json.JsonConverter"
	p.each[i], err = kafkaconnect.StartWorker(p.jars, p.b.work, p.b.bootstrap(), "key.converter="+format, "value.converter="+format,
		"key.converter.schemas.enable=false", "value.converter.schemas.enable=false")
	return err
}

// killBusy kills the worker that runs the task of the connector, and starts another one.
func (p *pair) killBusy(ctx context.Context) error {
	busy := 0
	for i, w := range p.each {
		if address, _, err := w.TaskWorker(ctx, tableConnector); err == nil && address == p.each[1].Address {
			busy = 1
		} else if err != nil {
			p.b.note("worker %d does not know which worker runs the task: %v", i, err)
		}
	}
	p.b.note("killing worker %s", p.each[busy].Address)
	p.each[busy].End(syscall.SIGKILL)
	return p.start(busy)
}

func (p *pair) stop() {
	for _, w := range p.each {
		if w != nil && w.Program != nil {
			w.End(syscall.SIGKILL)
			p.b.note("output of a worker:\n%s", w.Log())
		}
	}
}

// readRows waits until the rows from 0 to last are in the topic. It returns an error if the topic has other rows, or has the rows
// in another order.
func (b *bed) readRows(ctx context.Context, last int) error {
	c, err := b.client.NewConsumer(client.Topics(tableTopic), client.From(client.Beginning()))
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // it has only read
	for next := 0; next <= last; {
		read, err := c.Poll(ctx)
		if err != nil {
			return err
		}
		for _, r := range read {
			var change struct{ After struct{ ID int } }
			if err := json.Unmarshal(r.Value, &change); err != nil {
				return fmt.Errorf("record at offset %d of topic %s = %s: %w", r.Offset, tableTopic, r.Value, err)
			}
			if change.After.ID != next {
				return fmt.Errorf("row at offset %d of topic %s = %d, want %d", r.Offset, tableTopic, change.After.ID, next)
			}
			next++
		}
	}
	return nil
}

// postgres is a server of PostgreSQL with a directory of its own.
type postgres struct {
	programs string // directory
	data     string
	address  string
	user     string
	server   *testbed.Program
	as       *syscall.SysProcAttr // user that runs PostgreSQL, which refuses to run as root
}

func startPostgres(ctx context.Context, b *bed) (*postgres, error) {
	initdb, err := exec.LookPath("initdb")
	if err != nil { // Debian has the programs in a directory for each version
		found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
		if len(found) == 0 {
			return nil, errors.New("PostgreSQL is not installed: the program initdb is missing")
		}
		initdb = found[len(found)-1]
	}
	if initdb, err = filepath.EvalSymlinks(initdb); err != nil {
		return nil, err
	}
	addresses, err := testbed.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	db := &postgres{programs: filepath.Dir(initdb), address: addresses[0], user: "postgres", as: &syscall.SysProcAttr{}}
	if db.data, err = os.MkdirTemp("", "suites-postgres-"); err != nil {
		return nil, err
	}
	if os.Getuid() == 0 {
		other, err := user.Lookup(db.user)
		if err != nil {
			return nil, fmt.Errorf("PostgreSQL needs a user other than root: %w", err)
		}
		uid, uidErr := strconv.Atoi(other.Uid)
		gid, gidErr := strconv.Atoi(other.Gid)
		if err := errors.Join(uidErr, gidErr, os.Chown(db.data, uid, gid)); err != nil {
			return nil, err
		}
		db.as.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	create := db.command(ctx, "initdb", "--pgdata", db.data, "--username", db.user, "--auth", "trust", "--no-sync")
	if out, err := create.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("initdb: %w\n%s", err, out)
	}
	_, port, err := net.SplitHostPort(db.address)
	if err != nil {
		return nil, err
	}
	serve := db.command(context.Background(), "postgres", "-D", db.data, "-p", port, "-k", db.data, "-c", "listen_addresses=127.0.0.1",
		"-c", "wal_level=logical", "-c", "fsync=off")
	if db.server, err = testbed.StartProgram(serve); err != nil {
		return nil, err
	}
	for db.execute(ctx, "select 1") != nil {
		err := testbed.Sleep(ctx, 100*time.Millisecond)
		select {
		case <-db.server.Ended():
			err = fmt.Errorf("the PostgreSQL server has ended:\n%s", db.server.Log())
		default:
		}
		if err != nil {
			db.stop()
			return nil, err
		}
	}
	fmt.Fprintf(b.progress, "PostgreSQL runs at %s\n", db.address)
	return db, nil
}

func (db *postgres) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(db.programs, program), args...)
	cmd.Dir, cmd.SysProcAttr = db.data, db.as
	return cmd
}

func (db *postgres) execute(ctx context.Context, statement string) error {
	host, port, err := net.SplitHostPort(db.address)
	if err != nil {
		return err
	}
	out, err := db.command(ctx, "psql", "-h", host, "-p", port, "-U", db.user, "-v", "ON_ERROR_STOP=1", "-qc", statement).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", statement, err, strings.TrimSpace(string(out)))
	}
	return nil
}

func (db *postgres) stop() {
	db.server.End(syscall.SIGKILL)
	_ = os.RemoveAll(db.data) // a temporary directory
}
