# loses.clock = "`histories` is a list of texts"


histories = "Ann: W(x)1"
