# A detach that arrives after the rollback leaves the running workload its volumes.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"Apply":["Db","Broken"]}]
[{"Change":["homelab-ops.released",0]},{"DelayRequest":15}]
