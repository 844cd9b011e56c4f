#!/bin/sh
# The arguments are a command, such as nats-server or sh, or else those of the server.
case ${1:--} in
-* | version | help) exec nats-server "$@" ;;
*) exec "$@" ;;
esac
