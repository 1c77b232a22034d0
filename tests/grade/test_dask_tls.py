"""A broken TLS connection leaves the other connections of its thread alone."""

import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from labkit.grade import dask_tls
from tests.harness.courses import labkit


def test_a_healthy_connection_survives_a_write_to_a_lost_peer(tmp_path, monkeypatch):
    monkeypatch.setattr(ssl.SSLContext, "sslsocket_class", ssl.SSLSocket)  # restored afterwards
    dask_tls.dask_setup()
    labkit("certificates", tmp_path, "scheduler")
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(tmp_path / "scheduler.pem", tmp_path / "scheduler.key")
    client = ssl.create_default_context(cafile=tmp_path / "ca.pem")
    client.check_hostname = False
    client.verify_flags &= ~ssl.VERIFY_X509_STRICT  # as in Dask

    with ThreadPoolExecutor(1) as other_thread, ExitStack() as sockets:

        def connect():
            near, far = socket.socketpair()
            peer = other_thread.submit(client.wrap_socket, far)
            own = sockets.enter_context(server.wrap_socket(near, server_side=True))
            return own, sockets.enter_context(peer.result())

        (broken, lost_peer), (healthy, peer) = connect(), connect()
        lost_peer.close()
        with pytest.raises(OSError):
            broken.send(b"anybody?")
        healthy.setblocking(False)
        with pytest.raises(ssl.SSLWantReadError):
            healthy.recv_into(bytearray(5))
        peer.send(b"hello")
        assert healthy.recv(5) == b"hello"
