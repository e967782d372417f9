package kafka

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// request is a frame with its parsed header.
type request struct {
	api         *api
	version     int16
	correlation int32
	clientID    []byte
	body        []byte
	frame       frame
	received    time.Time
}

// readHeader parses the header of a request. An unknown API closes the connection, as in Kafka.
func (c *conn) readHeader() error {
	r := &c.request
	d := decoder{rest: r.frame.bytes}
	key, version := d.int16(), d.int16()
	r.correlation = d.int32()
	r.api, r.version = apiOf(key), version
	if r.api == nil {
		c.refuse(badAPI, fmt.Errorf("api key %d is not supported", key))
		return errClose
	}
	if !r.api.supports(version) {
		return c.refuseVersion()
	}
	r.clientID, _ = d.nullable(d.stringLength())
	d.flexible = version >= r.api.shape.flexible
	d.skipTags()
	if d.bad {
		c.refuse(badHeader, fmt.Errorf("header of %s version %d is malformed", r.api.name, version))
		return errClose
	}
	r.body = d.rest
	return nil
}

// errMalformed is the error of a request whose bytes do not match the layout of its version.
var errMalformed = errors.New("request is malformed")

// begin starts the answer to the present request: it appends the header of this answer to b.
func (c *conn) begin(b []byte) []byte {
	r := &c.request
	// A client reads the answer to ApiVersions before it knows the versions of the broker. So the header of that answer never has
	// tagged fields.
	flexible := r.version >= r.api.shape.flexible && r.api.key != keyAPIVersions
	return beginAnswer(b, r.correlation, flexible)
}

// kmsgAPI returns a function that serves the requests of one API. The returned function decodes the request with kmsg, passes
// it to the function in the parameter "answer", and encodes the result with kmsg.
func kmsgAPI[Q any, P interface {
	*Q
	kmsg.Request
}](answer func(*conn, P) kmsg.Response) func(*conn) error {
	return func(c *conn) error {
		q := P(new(Q))
		elements, err := c.measure()
		if err != nil {
			return err
		}
		if !c.claimWork(elements) {
			return errClose
		}
		if err := c.read(q); err != nil {
			return err
		}
		return c.answer(answer(c, q))
	}
}

// decode decodes the present request into q. Fields of q may alias the frame.
func (c *conn) decode(q kmsg.Request) error {
	if _, err := c.measure(); err != nil {
		return err
	}
	return c.read(q)
}

// measure checks the layout of the present request's body. It returns the total number of array elements and tagged
// fields.
func (c *conn) measure() (elements int, err error) {
	r := &c.request
	elements, fits := r.api.shape.measure(r.body, r.version)
	if !fits {
		return 0, errMalformed
	}
	return elements, nil
}

// read decodes the present request into q. The caller must first check the request with measure.
func (c *conn) read(q kmsg.Request) error {
	r := &c.request
	q.SetVersion(r.version)
	if err := q.ReadFrom(r.body); err != nil {
		return errMalformed
	}
	return nil
}

// answer encodes the answer to the present request, and sends it to the client.
func (c *conn) answer(a kmsg.Response) error {
	a.SetVersion(c.request.version)
	c.quota.CountWork()
	if pause := c.quota.Millis(); pause > 0 {
		if a, ok := a.(kmsg.SetThrottleResponse); ok {
			a.SetThrottle(pause)
		}
	}
	out := wire.NewBuffer(1)
	defer out.Release()
	b := a.AppendTo(c.begin(out.Bytes[:0]))
	endAnswer(b, 0, 0)
	c.quota.Wait()
	c.work.Give()
	c.listing.Give()
	return c.writeHeld(b)
}
