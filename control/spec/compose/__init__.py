"""What a compose file, or a system with an image, gives to the simulation.

`project` turns the model that compose prints into plain values, and `contents` finds the images and
files that these name. `labrys.control.sim.containers` runs the result.
"""
