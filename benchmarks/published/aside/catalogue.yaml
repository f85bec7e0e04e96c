# The bugs that are set aside. Do not read this folder while you change the hunt.
[]
