"""Random scripts of JetStream requests, and the stage that plays them with and without restarts and elections."""
