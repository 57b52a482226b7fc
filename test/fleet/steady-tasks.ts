/** The task of steady-load.ts that has a large input and a large result. */
import { defineTask } from "skein";

export const shout = defineTask({
  name: "shout",
  needs: { cpu: 0.1 },
  run: async (text: string) => text.toUpperCase(),
});
