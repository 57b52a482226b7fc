// A service whose handler and whose function submit jobs.

import { connect, defineTask } from "../sdk/index.ts";

const double = defineTask({ name: "double", run: (n: number) => 2 * n });

export const viaJob = defineTask({
  name: "viaJob",
  run: (n: number, ctx) => ctx.skein.run(double, n),
});

export async function fetch(): Promise<Response> {
  await using skein = await connect();
  return Response.json(await (await skein.submit(double, 21)).result());
}
