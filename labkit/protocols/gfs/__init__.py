"""The Google File System (Ghemawat, Gobioff and Leung 2003), and MapReduce on top of it."""

from labkit.protocols.gfs.nodes.client import Application, Files, Program, split_into_chunks
from labkit.protocols.gfs.nodes.mapreduce import Coordinator, Worker
from labkit.protocols.gfs.nodes.messages import CHUNK, MASTER, Apply
from labkit.protocols.gfs.nodes.servers import ChunkServer, Master
