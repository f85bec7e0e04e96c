"""labrys compiles the modules of a program for all its starts, and the program cannot tell."""

from tests.control.sim.programs.simulated_program import SimulatedProgram

WHERE = b"def where():\n    return where.__code__.co_filename\n"


def test_only_broken_files_are_compiled_at_a_start(tmp_path):
    program = """
        import sys

        compiled = []
        sys.addaudithook(lambda event, args: event == "compile" and compiled.append(args[1]))
        open("changed.py", "w").write("VALUE = 2")
        import changed, one

        print(changed.VALUE, compiled)
        import twin

        print(one.where(), twin.where())
        try:
            import broken
        except SyntaxError as error:
            print(error.filename, compiled[:1])
        """
    files = {"one.py": WHERE, "twin.py": WHERE, "changed.py": b"VALUE = 1", "broken.py": b"("}
    with SimulatedProgram(tmp_path, program) as simulated:
        simulated.env.upload("n1", files)
        simulated.start()
        simulated.world.sleep(1)
        assert simulated.output() == [
            "2 []",
            "/dev/shm/n1/one.py /dev/shm/n1/twin.py",
            "/dev/shm/n1/broken.py ['/dev/shm/n1/broken.py']",
        ]
