// A Cloudflare Worker with one producer at module level. The test defines SKEIN_URL and SKEIN_TOKEN in its bundle.
import { createProducer } from "skein/producer";

const jobs = createProducer({ url: process.env.SKEIN_URL, token: process.env.SKEIN_TOKEN });

async function square(n) {
  const { id } = await jobs.enqueue("square", n, { callTimeout: "60s" });
  return jobs.job("square", id).result();
}

export default {
  async fetch(request) {
    const n = Number(new URL(request.url).pathname.slice(1));
    // Leave a wait open when this request ends. Other requests would hang if they shared its stream.
    const later = await jobs.enqueue("square", n, { delay: "1h", callTimeout: "60s" });
    const abandoned = jobs.job("square", later.id);
    abandoned.result().catch(() => {});
    return Response.json(await Promise.all([square(n), square(-n)]));
  },
};
