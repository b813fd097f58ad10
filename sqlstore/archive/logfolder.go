// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"fmt"
	"path/filepath"
)

// LogFolder is the folder of a place that has the shipped log. Package timeline knows its files.
const LogFolder = "log"

// LogOf returns the LogFolder of a place that a Location has opened. Its List returns all objects in it.
func LogOf(place Place) (Place, error) {
	switch p := place.(type) {
	case *folder:
		return &folder{dir: filepath.Join(p.dir, LogFolder), clock: p.clock, isLog: true, keyring: p.keyring}, nil
	case *bucket:
		log := *p
		log.folder, log.isLog = p.folder+LogFolder+"/", true
		return &log, nil
	}
	return nil, fmt.Errorf("archive: %s can't hold a log", place)
}
