/** What the faults of the masters' disk share. */
import type { LoopDisk } from "../tools/loop-disk.ts";
import type { Setup } from "./fault.ts";
import type { Scene } from "./scene.ts";

export const onSmallDisk: Setup = { masters: 1, disk: true };

export function diskOf({ disk }: Scene): LoopDisk {
  if (!disk) throw new Error("this round has no disk of its own");
  return disk;
}
