// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	revision, err := put(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Print(revision)
}

func put(endpoints []string) (revision int64, err error) {
	client, err := clientv3.NewFromURLs(endpoints)
	if err != nil {
		return 0, err
	}
	for range 30 {
		response, err := client.Put(context.Background(), "k", "v")
		if err != nil {
			return 0, err
		}
		revision = response.Header.Revision
	}
	return revision, nil
}
