/** A service that says on which host it runs, by HTTP and as a function. At /whoami it uses its task token. */
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const where = defineTask({
  name: "where",
  retry: { attempts: 2 },
  run: (_input: null) => hostname(),
});

export async function fetch(request: Request): Promise<Response> {
  if (request.url.endsWith("/whoami")) {
    const headers = { authorization: `Bearer ${process.env["SKEIN_TOKEN"]}` };
    return globalThis.fetch(`${process.env["SKEIN_URL"]}/v1/whoami`, { headers });
  }
  // So every replica has many calls at any moment.
  await sleep(300);
  return new Response(hostname());
}
