"""services.py download|serve [SOCKET] provides what the jobs need in a network that has only a loopback device.

`download` fetches the embedding model into Hugging Face's cache. `serve` offers it through OpenAI's protocol, relays
Redis' port to the proxy's Unix socket, and ends with its standard input.
"""

import asyncio
import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import numpy
from huggingface_hub import hf_hub_download
from onnxruntime import InferenceSession
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json")).compile()
session = InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"))


def embed(text):
    tokens = tokenizer.encode(text)
    inputs = {"input_ids": tokens.ids, "attention_mask": tokens.attention_mask, "token_type_ids": tokens.type_ids}
    states = session.run(None, {name: [row] for name, row in inputs.items()})[0][0]
    vector = states[: sum(tokens.attention_mask)].mean(axis=0)
    return (vector / numpy.linalg.norm(vector)).tolist()


class Embeddings(BaseHTTPRequestHandler):
    def do_POST(self):
        texts = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["input"]
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        data = [{"index": at, "embedding": embed(text)} for at, text in enumerate(texts)]
        self.wfile.write(json.dumps({"data": data}).encode())

    def log_message(self, *args):
        pass


async def copy(reader, writer):
    try:
        while chunk := await reader.read(65536):
            writer.write(chunk)
            await writer.drain()
    except ConnectionResetError:
        pass  # Jedis closes its connections with a reset.
    finally:
        writer.close()


async def relay(client_reader, client_writer):
    reader, writer = await asyncio.open_unix_connection(sys.argv[2])
    await asyncio.gather(copy(client_reader, writer), copy(reader, client_writer))


async def serve():
    threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", 8000), Embeddings).serve_forever, daemon=True).start()
    await asyncio.start_server(relay, "127.0.0.1", 6379)
    print("ready", flush=True)
    await asyncio.to_thread(sys.stdin.read)


if sys.argv[1] == "serve":
    asyncio.run(serve())
