/** A service that says on which host it runs, by HTTP and as a function. */
import { hostname } from "node:os";
import { defineTask } from "skein";

export const where = defineTask({
  name: "where",
  retry: { attempts: 2 },
  run: (_: null) => hostname(),
});

export function fetch(): Response {
  return new Response(hostname());
}
