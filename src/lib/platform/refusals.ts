// The features that need POSIX. docs/reference/platforms.md lists them for users.

import { isWindows } from "../platform.ts";

const elsewhere = "Use WSL, a container or a Linux machine.";
const features = {
  environments: {
    name: "An environment (--conda, --python, --prepare, skein.install)",
    needs: "a POSIX shell",
    hint: "Install the programs on the worker and list npm packages in skein.external, or use WSL.",
  },
  files: {
    name: "skein.files",
    needs: "a POSIX shell and symbolic links",
    hint: "Send the files with skein.put, or use WSL.",
  },
  services: { name: "A service", needs: "Unix sockets and signals", hint: elsewhere },
  drill: { name: "skein drill", needs: "a POSIX shell and signals", hint: elsewhere },
  autoscale: { name: "skein autoscale", needs: "a POSIX shell", hint: elsewhere },
  systemd: { name: "skein systemd", needs: "Linux", hint: elsewhere },
};

export type PosixFeature = keyof typeof features;

export function posixRefusal(feature: PosixFeature): { message: string; hint: string } | undefined {
  if (!isWindows) return undefined;
  const { name, needs, hint } = features[feature];
  return { message: `${name} is not available on Windows, because it needs ${needs}.`, hint };
}
