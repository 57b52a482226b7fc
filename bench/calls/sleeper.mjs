// The module of the service that sleeps.

export const fetch = () => new Response("awake");
