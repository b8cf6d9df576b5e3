# Runs the operator's installation command for command.ts. install.sh consumes the leading arguments, takes
# the installation lock and checks the fencing token.
. ./install.sh
run_logged "$@"
