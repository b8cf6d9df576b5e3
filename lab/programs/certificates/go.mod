module rollgate/tools/certificates

go 1.27
