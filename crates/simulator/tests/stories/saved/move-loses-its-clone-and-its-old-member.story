# A committed move loses a clone and its old member. Its copy has the data, and can be restored.
{"driver":"Dir","has_auto_failover":false,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":3},{"Move":["Store",{"Target":"Store"}]}]
[{"Phase":["committed",1]},"DeleteClone"]
[{"Change":["scratch.",8]},{"Remove":[{"Source":"Store"},40]}]
