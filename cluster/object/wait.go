package object

// Wait says what a pod, a rollout, a revision or the move of a volume waits for. The message beside it is only for people.
type Wait string

// These are the causes of waits.
const (
	WaitTurn      Wait = "turn"      // earlier steps of the plan, or earlier moves from the same node
	WaitRoom      Wait = "room"      // rollouts and jobs that will give room back
	WaitEnding    Wait = "ending"    // pods that are stopping
	WaitVolume    Wait = "volume"    // a volume that is being created, written or worked on
	WaitScheduler Wait = "scheduler" // a custom scheduler, or another try after a refused write
	WaitImage     Wait = "image"     // a node that gets the images of a successor; see ImagePull
	WaitPerson    Wait = "person"
	WaitNode      Wait = "node"
)
