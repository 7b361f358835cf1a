# A freeze that arrives after its thaw is ended too.
{"driver":"Dir","has_two_volumes":true,"is_pinned":true}
[{"Change":["\"freeze\"",0]},{"DelayRequest":15}]
