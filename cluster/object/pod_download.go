package object

import "fmt"

// Download is the progress of an image on its way to a node.
type Download struct {
	Image  string `json:"image"`            // as the configuration writes it
	Queued bool   `json:"queued,omitempty"` // it waits for other downloads of the node
	Done   Bytes  `json:"done,omitzero"`
	Total  Bytes  `json:"total,omitzero"` // of the layers that the node lacks; 0 until that is known
}

// String describes the download for people.
func (d Download) String() string {
	switch {
	case d.Queued:
		return "waiting for other downloads before " + d.Image
	case d.Total == 0:
		return "requesting " + d.Image
	case d.Done >= d.Total:
		return "unpacking " + d.Image
	}
	return fmt.Sprintf("downloading %s: %d%% of %s", d.Image, 100*d.Done/d.Total, d.Total.Human())
}
