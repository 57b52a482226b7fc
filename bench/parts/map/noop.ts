/** The task of map-program.ts. It has its own module, because workers load that module. */
import { defineTask } from "skein";

export const noop = defineTask({ name: "noop", run: (n: number) => n });
