#!/bin/sh
# Writes the archive of an image for pod sandboxes, so that a node starts pods without a registry.
# usage: pause-image.sh ARCHIVE
set -eu
cd "$(mktemp -d)"
cp "$(command -v catatonit)" pause
tar -cf layer.tar pause
digest=$(sha256sum layer.tar | cut -d ' ' -f 1)
cat >config.json <<END
{
  "architecture": "$(dpkg --print-architecture)",
  "os": "linux",
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$digest"] },
  "config": { "Entrypoint": ["/pause", "-P"], "User": "65535:65535" }
}
END
echo '[{ "Config": "config.json", "RepoTags": ["localhost/gunwale-pause:1"], "Layers": ["layer.tar"] }]' >manifest.json
tar -cf "$1" manifest.json config.json layer.tar
rm -r "$PWD"
