// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package peer carries raft's messages and snapshots of the state between the members of a cluster. It uses etcd's own
// protocol and package (rafthttp: message streams, pipelines, snapshot posts, probing).
//
// On a request's path it lies between the raftlog.Logs of different members:
//
//	Log -> Transport.Send -> (stream or pipeline) -> rafthttp's handler -> Handler.Step -> Log
//	Log -> Transport.SendSnapshot -> (keelson or etcd?) -> (post)
//	    -> SnapDir/INDEX.snap.db -> Handler.VerifySnapshot -> Handler.Step -> Log
//
// Messages may be lost, but are neither repeated nor changed. A snapshot's content is complete, durable and verified
// before the log receives its message (invariant 3). Invalid content is deleted; its sender gets an error and must wait
// before it sends the next snapshot. A snapshot in keelson's own form goes only to a member that is known to accept it
// (Kind). Once the log has received the message, the file belongs to the log until it accepts the next snapshot. If the
// snapshot is sent again, the existing file is neither opened nor removed.
//
// All connections are made by one rafthttp.Transport. Reconnect replaces it, which is how a new CA bundle takes effect.
package peer
