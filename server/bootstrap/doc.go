// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package bootstrap finds out, before a member first starts, which ids the member and its cluster have. If the cluster
// is to be founded, the ids follow from the flags, as in etcd. If the cluster runs already, its members are asked.
//
// Place on the request's path: before it. server/start uses this package once a start, and the log gets the result.
// keelsonctl computes the ids of a restored or copied cluster with it.
//
//	flags -> InitialCluster -> Identity, CheckNew, CheckCalls   a new cluster
//	                        -> Founding.Wait                    its other founders do not run yet
//	                        -> Join (asks the members)          a cluster that runs
//	                        -> Remotes                          a member that joined and knows no leader yet
//	                        -> NewSearch, Search.Run            --auto-join; etcdapi/autojoin decides
//
// Invariants held here (numbers of ARCHITECTURE.md):
//
//	1  A member whose data is lost does not come back under its old id: it would have forgotten entries that it
//	   acknowledged and votes that it gave. The other members know whether it has served before, and it waits for
//	   their answers. The invariant does not hold if most founders have no data, or have lagged behind since the
//	   cluster was founded.
//	2  All founders compute the same ids and the same first entries of the log.
//	8  A list of members that does not fit the flags or the running cluster is refused, and nothing is written.
package bootstrap
