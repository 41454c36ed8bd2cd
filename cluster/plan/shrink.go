package plan

// SummaryShrinkOutage is the summary of the warning with which a plan needs object.ApplyRequest.AllowOutage.
const SummaryShrinkOutage = "Scale-down causes an outage"
