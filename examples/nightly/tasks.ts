// A report of yesterday's sales: one child asks the shops, and a hook tells the team how the report ended.
import { defineTask } from "skein";

/** Stands in for a call to a shop's API. The shop in Lima did not answer on 2 March. */
const sales = defineTask({
  name: "sales",
  retry: { attempts: 2, backoff: "100ms" },
  run: ({ shop, day }: { shop: string; day: string }) => {
    if (shop === "Lima" && day.endsWith("-03-02")) throw new Error("Lima is not responding");
    return shop.length * Number(day.slice(-2));
  },
});

/** Stands in for a message to the team's chat. */
const tell = defineTask({
  name: "tell",
  retry: { attempts: 10 },
  run: async ({ day, job }: { day: string; job: string }, { skein }) => {
    const { state } = await skein.job(job).view();
    if (state !== "succeeded") return `${day}: no report, because its job has ${state}`;
    const [total] = await skein.job<number>(job).results();
    return `${day}: ${total} sold`;
  },
});

export const report = defineTask({
  name: "report",
  run: async (shops: string[], { invokeAllSettled, skein, job, labels }) => {
    // The label has the time that was meant, so a run that comes late still reports the right day.
    const yesterday = Date.parse(labels["scheduled"] ?? "") - 86_400_000;
    const day = new Date(yesterday).toISOString().slice(0, 10);

    // A child would be cancelled if the report fails, so the hook outlives it. The key makes it one hook,
    // however often this task starts.
    await skein.submit(
      tell,
      { day, job },
      {
        after: [{ id: job, on: "ended" }],
        detached: true,
        key: `tell-${job}`,
        labels: { about: job },
      },
    );

    const questions = shops.map((shop) => ({ shop, day }));
    const outcomes = await invokeAllSettled("ask-shops", sales, questions);
    const missing = shops.filter((_, i) => outcomes[i]?.state !== "succeeded");
    if (missing.length > 0) throw new Error(`no sales figures from ${missing.join(", ")}`);
    return outcomes.reduce((sum, one) => sum + (one.state === "succeeded" ? one.value : 0), 0);
  },
});
