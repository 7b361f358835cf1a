# The record of a move that this release can't read is not replaced.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"Move":["Db",{"Third":"Db"}]}]
[{"Phase":["copying",8]},{"NewerRecord":["Db",40]}]
[{"Seconds":5},{"Move":["Db",{"Target":"Db"}]}]
