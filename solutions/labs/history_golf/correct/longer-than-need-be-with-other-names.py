histories = [
    """
    Li:  W(x)1  W(x)2
    Max:        R(x)1         R(x)1
    """,
    """
    Li:  W(k)a  R(k)a  W(k)b  R(k)a
    """,
    """
    Li:  W(k)a---------------
    Max:   R(k)a  R(k)nil
    """,
    """
    Li:  W(post)hello  W(photo)cat
    Max:                            R(photo)cat  R(post)nil
    """,
    """
    Ann: W(x)1
    Bob: W(x)2
    Cho:         R(x)1  R(x)2
    Dan:         R(x)2  R(x)1
    """,
    """
    Ann: W(question)why
    Bob:                 R(question)why  W(answer)because
    Cho:                                                   R(answer)because  R(question)nil
    """,
    """
    Ann: W(x)1  W(y)1
    Bob:               R(y)1  W(z)1
    Cho:                             R(z)1  R(x)nil
    """,
    """
    Ann: W(x)1  R(x)1  W(x)2  R(x)2  R(x)1  R(x)nil
    """,
]
