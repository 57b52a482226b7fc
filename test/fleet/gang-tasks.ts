/** A gang that passes each member's host name to the next. */
import { hostname } from "node:os";
import { defineTask } from "skein";

export const passOn = defineTask({
  name: "pass-on",
  async run(_: null, { gang: { rank, size, hosts, send, receive, barrier } }) {
    await send((rank + 1) % size, Buffer.from(`hello from ${hostname()}`));
    const heard = Buffer.from(await receive((rank + size - 1) % size)).toString();
    await barrier();
    return `${hostname()} at ${hosts[rank]}: ${heard}`;
  },
});
