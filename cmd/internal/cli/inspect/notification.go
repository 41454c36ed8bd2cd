package inspect

import (
	"errors"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// NotificationCmd is `berth notification`.
type NotificationCmd struct {
	Test NotificationTestCmd `cmd:"" help:"Send a test message from the leading master, and a heartbeat if one is configured."`
}

// NotificationTestCmd is `berth notification test`.
type NotificationTestCmd struct {
	Namespace string `short:"n" complete:"namespace" placeholder:"NAME" help:"Namespace of the notification. Default: all namespaces."`
	Name      string `arg:"" optional:"" complete:"notification" help:"Name of the notification. Default: all notifications."`
}

// Run tests the selected notifications, also after one has failed.
func (c *NotificationTestCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	list, err := client.List[*object.Notification](s.Ctx, cl, object.KindNotification, client.ListOptions{Namespace: c.Namespace})
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(n *object.Notification) bool {
		return !slices.Contains([]string{"", n.Name, n.Ref().Address(), n.Ref().String(), "notification/" + n.Name}, c.Name)
	})
	if len(list) == 0 {
		return &object.Error{Code: object.CodeNotFound, Message: "there is no such notification", Hint: "Apply a notification block, or list the existing ones with berth get notifications -A."}
	}
	var failures []error
	for _, n := range list {
		if err := cl.TestNotification(s.Ctx, n.Ref()); err != nil {
			failures = append(failures, err)
			continue
		}
		fmt.Fprintf(s.Stdout, "The receiver of %s has accepted the test message.\n", n.Ref())
	}
	return errors.Join(failures...)
}
