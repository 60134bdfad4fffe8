// A TCP load balancer before one node with TLS.
import { once } from "node:events";
import { connect, createServer } from "node:net";

export class Balancer {
  /** The connections that lead to the node, each as its two sockets. */
  links = [];
  #onHung;

  /** With `isTunnel`, it is an HTTP proxy instead, which leads each CONNECT to that node. */
  static async start(nodeUrl, isTunnel = false) {
    const balancer = new Balancer();
    const server = createServer(async (client) => {
      client.on("error", () => {}).unref();
      if (isTunnel) await once(client, "data").then(() => client.write("HTTP/1.1 200 OK\r\n\r\n"));
      balancer.#accept(client, new URL(nodeUrl).port);
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    balancer.url = `${isTunnel ? "http" : "https"}://127.0.0.1:${server.address().port}`;
    return balancer;
  }

  #accept(client, port) {
    if (this.#onHung) {
      this.#onHung(client.resume());
      this.#onHung = undefined;
      return;
    }
    const node = connect(port, "127.0.0.1").on("error", () => {}).unref();
    client.pipe(node).pipe(client);
    this.links.push([client, node]);
  }

  /** Closes all connections. Returns the next one, which gets no response. */
  hangNext() {
    for (const socket of this.links.splice(0).flat()) socket.destroy();
    return new Promise((resolve) => (this.#onHung = resolve));
  }

  /** Discards all that the present connections carry from now on. */
  silence() {
    for (const socket of this.links.splice(0).flat()) socket.unpipe().resume();
  }
}
