"""A model of JetStream, and the requests and the driver that compare a server with it through kills."""
