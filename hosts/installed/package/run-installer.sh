. ./install.sh
logged "$@"
