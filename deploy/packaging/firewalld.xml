<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Shoal</short>
  <description>Traffic between the nodes of a Shoal cluster: control plane, gossip, VXLAN and encrypted overlays.</description>
  <port protocol="tcp" port="2377"/>
  <port protocol="tcp" port="7946"/>
  <port protocol="udp" port="7946"/>
  <port protocol="udp" port="7947"/>
  <port protocol="udp" port="7948"/>
  <port protocol="udp" port="4789"/>
  <protocol value="esp"/>
</service>
