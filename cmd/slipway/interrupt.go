package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
)

// echoTime is how long further signals count as the first one. Programs such as timeout and sudo pass on a signal that
// the process also gets through its group. In this time a question for a password also restores the terminal.
const echoTime = 50 * time.Millisecond

// interruptible returns a context that the first Ctrl-C or SIGTERM ends, so that the command can clean up. A second one
// ends the process at once.
func interruptible() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) // until the process ends
	context.AfterFunc(ctx, func() {
		defer exit.OnPanic()
		time.Sleep(echoTime)
		again := make(chan os.Signal, 1)
		signal.Notify(again, os.Interrupt, syscall.SIGTERM)
		<-again
		os.Exit(exit.Failed) // without a message, which could wait for a full pipe
	})
	return ctx
}
