// Tells how to add a machine to a cluster that listens for others.

import { useAccess } from "../api/access.ts";
import { useIsHistorical } from "../api/point-in-time.ts";
import { Command } from "./parts.tsx";

export function AddMachine() {
  const { listens, mayOperate } = useAccess();
  const isHistorical = useIsHistorical();
  if (!listens || isHistorical) return null;
  return (
    <p className="dim">
      {mayOperate ? "To add a machine, run" : "To add a machine, ask an operator to run"}{" "}
      <Command text="skein invite" /> and paste its output on the new machine.
    </p>
  );
}
