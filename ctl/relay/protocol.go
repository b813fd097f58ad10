// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/xtaci/smux"

	"keelson.io/keelson/ctl/connect"
)

// protocol is the version of the greeting and of the multiplexer's frames. The two ends may be of different releases.
const protocol = 1

// greeting is the first line that a relay prints.
type greeting struct {
	Protocol int `json:"protocol"`
	connect.PodUser
	// ClusterID and Members describe the member's store. Each is 0 if the member does not tell the relay.
	ClusterID uint64 `json:"clusterID,omitempty"`
	Members   int    `json:"members,omitempty"`
	// HasNamespaces says that the store has the key systemNamespace.
	HasNamespaces bool `json:"hasNamespaces,omitempty"`
}

// readGreeting reads the first line, which must fit into the reader's buffer.
func readGreeting(from *bufio.Reader) (greeting, error) {
	var g greeting
	line, err := from.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return g, err
	}
	if err != nil || json.Unmarshal(line, &g) != nil || g.Protocol != protocol {
		return g, &failure{
			reason: fmt.Sprintf("keelsonctl in the Pod has printed %.80q, which this release does not understand", line),
			advice: "use a keelsonctl of the same release as the Pod's keelson",
		}
	}
	return g, nil
}

// silenceLimit is how long one end waits for a sign of the other. The multiplexer checks at this interval, so a session
// ends after at most twice that time. A laptop that goes to sleep closes no connection.
const silenceLimit = 15 * time.Second

// multiplexing returns the settings of both ends. A stream needs no flow control of its own, because gRPC has one.
func multiplexing(silence time.Duration) *smux.Config {
	config := smux.DefaultConfig()
	config.Version = 1
	config.KeepAliveInterval = silence / 5
	config.KeepAliveTimeout = silence
	config.MaxReceiveBuffer = 1 << 20
	return config
}

// openStream returns a new connection to the relay's member.
func openStream(mux *smux.Session) (net.Conn, error) {
	stream, err := mux.OpenStream()
	if err != nil {
		return nil, err
	}
	return copyingStream{stream}, nil
}

// copyingStream gives the multiplexer a copy of each write. After a write has failed, the multiplexer may still send
// its bytes, while gRPC already uses the same buffer for another connection.
type copyingStream struct{ net.Conn }

// Write implements io.Writer.
func (s copyingStream) Write(data []byte) (int, error) { return s.Conn.Write(bytes.Clone(data)) }

// duplex joins the two streams of a process into a connection for the multiplexer.
type duplex struct {
	io.Reader
	io.Writer
	end func()
}

// Close implements io.Closer.
func (d duplex) Close() error {
	d.end()
	return nil
}
