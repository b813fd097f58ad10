// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package settings reads the settings of a member as the member gets them: from an environment file of systemd, from a
// configuration file, or from the manifest of a static Pod. The server's own parser gives them their meaning.
//
//   - find.go looks for the file of keelson's packages or of kubeadm.
//   - member.go tells the three kinds of file apart; environment.go and pod.go read two of them.
//   - client.go chooses the address and the certificate with which a client on this machine reaches the member.
//   - owner.go gives the directories that root makes to the member's user.
//
// Allowed imports: the server's options, and no other package of keelsonctl.
package settings
