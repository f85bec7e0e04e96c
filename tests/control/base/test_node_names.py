from labrys.control.base.node_names import by_role, names_of


def test_names_say_the_roles_that_they_were_made_of():
    nodes = names_of({"db": 1, "app": 11})
    assert nodes[:3] == ("db", "app1", "app2")
    assert by_role(nodes) == {"db": ("db",), "app": nodes[1:]}


def test_nodes_without_roles_have_one():
    assert by_role(["n1", "n2"]) == {"n": ("n1", "n2")}
