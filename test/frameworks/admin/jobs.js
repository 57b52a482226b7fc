// The jobs of an application that mounts the dashboard. The first run of each invoice fails.
import { createWorker, defineTask } from "skein/worker";

const app = process.env.APP ?? "unset";
const tried = new Set();

const invoice = defineTask({
  name: `${app}-invoice`,
  retry: { attempts: 1 },
  run: async (customer, ctx) => {
    await ctx.step("render", () => ctx.log.info(`rendering for ${customer}`));
    return ctx.step("send", () => {
      if (tried.has(customer)) return "sent";
      tried.add(customer);
      const error = new Error(`the mailbox of ${customer} at ${app} is full`);
      throw Object.assign(error, { hint: "Ask them to empty it." });
    });
  },
});

const count = defineTask({
  name: `${app}-count`,
  run: async (_input, ctx) => {
    for (let line = 1; !ctx.signal.aborted; line++) {
      ctx.log.info(`line ${line}`);
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  },
});

export const worker = createWorker({ app }).handle(invoice).handle(count);

export const isAdmin = (cookie) => cookie === "session=admin";

export async function register() {
  await worker.start();
  for (const tenant of ["acme", "globex"])
    await worker.jobs.enqueue(invoice.name, tenant, { tenant });
}
