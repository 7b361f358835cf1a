# The agent finishes a start whose process is killed.
{"driver":"Btrfs","is_pinned":false,"has_two_volumes":false}
[{"Seconds":0},{"Stop":"Db"}]
[{"Seconds":10},{"Start":"Db"}]
[{"Change":["app.db",2]},"Kill"]
