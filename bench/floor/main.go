// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:0", "address to serve on")
	dir := flag.String("data-dir", ".", "folder of the file that is appended to")
	cert := flag.String("cert-file", "", "certificate for mutual TLS")
	key := flag.String("key-file", "", "its key")
	ca := flag.String("trusted-ca-file", "", "CA of the clients")
	flag.Parse()
	security, err := mutualTLS(*cert, *key, *ca)
	if err == nil {
		err = serve(*listen, *dir, security)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// mutualTLS returns the option that asks clients for a certificate. Without certFile, it changes nothing.
func mutualTLS(certFile, keyFile, caFile string) (grpc.ServerOption, error) {
	if certFile == "" {
		return grpc.EmptyServerOption{}, nil
	}
	own, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	if !config.ClientCAs.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s has no certificate", caFile)
	}
	return grpc.Creds(credentials.NewTLS(config)), nil
}

func serve(address, dir string, security grpc.ServerOption) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	log, err := openLog(filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	server := grpc.NewServer(
		security,
		grpc.MaxConcurrentStreams(math.MaxUint32),
		grpc.MaxRecvMsgSize(math.MaxInt32),
		grpc.MaxSendMsgSize(math.MaxInt32),
	)
	pb.RegisterKVServer(server, newStore(log))
	return server.Serve(listener)
}
