"""Works with a user's own containers: their project, images, networks and jobs."""
