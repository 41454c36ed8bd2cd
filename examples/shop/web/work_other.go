//go:build !linux

package main

import (
	"errors"
	"time"
)

func threadTime() (time.Duration, error) { return 0, errors.New("work is supported only on Linux") }
