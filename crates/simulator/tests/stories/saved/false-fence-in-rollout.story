# The user fences a member that still runs, and that has two generations of db.
{"driver":"Dir","has_two_volumes":false,"is_pinned":true}
[{"Seconds":3},{"Hold":"Db"}]
[{"Seconds":3},{"Apply":["Db","V3"]}]
[{"Change":["POST /1.0/instances?",4]},{"Restore":["Db","copy"]}]
[{"Phase":["copying",31]},"LoseResponse"]
[{"Request":8},{"Pause":150}]
[{"Seconds":0},{"PullCable":[{"Source":"Db"},3600]}]
[{"Seconds":21},"FenceConfirm"]
[{"Phase":["starting",5]},"Resume"]
