"""Hands packets of other hosts to the kernel, and prints those that pass its firewall: firewall-probe.py 'SOURCE PROTOCOL PORT'..."""
import fcntl
import ipaddress
import os
import socket
import struct
import sys

OWN = {4: '192.0.2.1', 6: '2001:db8::1'}
PROTOCOLS = {'tcp': 6, 'udp': 17, 'sctp': 132}
TUNSETIFF, TUN_WITHOUT_HEADER = 0x400454CA, 0x1001

tun = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(tun, TUNSETIFF, struct.pack('16sH22x', b'wire', TUN_WITHOUT_HEADER))
for packet in sys.argv[1:]:
    address, name, port = packet.split()
    source, protocol = ipaddress.ip_address(address), PROTOCOLS[name]
    addresses = source.packed + ipaddress.ip_address(OWN[source.version]).packed
    body = struct.pack('!HHH14x', 40000, int(port), 20)
    if source.version == 4:
        head = struct.pack('!BxH4xBB', 0x45, 40, 64, protocol)
        total = sum(struct.unpack('!9H', head + addresses))
        head += struct.pack('!H', 0xFFFF - total % 0xFFFF)
    else:
        head = struct.pack('!IHBB', 6 << 28, 20, protocol, 64)
    family = socket.AF_INET if source.version == 4 else socket.AF_INET6
    # A raw socket gets a packet after the firewall. The kernel has delivered it when the write returns.
    with socket.socket(family, socket.SOCK_RAW | socket.SOCK_NONBLOCK, protocol) as receiver:
        os.write(tun, head + addresses + body)
        try:
            receiver.recv(100)
            print(packet)
        except BlockingIOError:
            pass
