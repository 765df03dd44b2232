// This file keeps the go command out of node_modules.
module lictor/httpapi/ui/web

go 1.26.0
