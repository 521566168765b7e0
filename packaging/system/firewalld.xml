<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>Quorate</short>
  <description>A node of a Quorate cluster: REST API, heartbeats, cluster database and web console.</description>
  <port protocol="tcp" port="7400"/>
  <port protocol="udp" port="7401"/>
  <port protocol="tcp" port="7402-7405"/>
</service>
