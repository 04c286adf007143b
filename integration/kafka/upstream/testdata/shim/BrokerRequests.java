package shim;


import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.util.*;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;

/** Adds the shim's own requests to the broker. */
class BrokerRequests extends BrokerProcess {
  final Object wire = new Object();
  volatile MetadataResponseData lastMetadata = new MetadataResponseData();

  BrokerRequests(KafkaConfig config) {
    super(config);
  }

  static Socket connect(int port, String user) throws IOException {
    Socket s = new Socket(InetAddress.getLoopbackAddress(), port);
    s.setTcpNoDelay(true);
    s.setSoTimeout(20000);
    if (user != null) {
      exchange(s, new SaslHandshakeRequestData().setMechanism("PLAIN"), 1);
      exchange(
          s, new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0x").getBytes()), 1);
    }
    return s;
  }

  static ApiMessage exchange(Socket s, ApiMessage request, int version) throws IOException {
    var header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "shim", 1);
    ByteBuffer b =
        RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
    s.getOutputStream()
        .write(ByteBuffer.allocate(4 + b.remaining()).putInt(b.remaining()).put(b).array());
    var in = new DataInputStream(s.getInputStream());
    return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header)
        .data();
  }

  @SuppressWarnings("unchecked")
  <T> T request(ApiMessage request, int version) throws IOException {
    synchronized (wire) {
      for (int tries = 0; ; tries++) {
        if (socket == null || socket.isClosed())
          socket =
              secured
                  ? connect(ports.get("SHIM"), "shim")
                  : connect(ports.get(config.interBrokerListenerName().value()), null);
        try {
          return (T) exchange(socket, request, version);
        } catch (IOException e) {
          socket.close();
          if (tries > 0) throw e;
        }
      }
    }
  }

  MetadataResponseData metadata() throws IOException {
    if (up())
      lastMetadata =
          request(new MetadataRequestData().setTopics(null).setAllowAutoTopicCreation(false), 12);
    return lastMetadata;
  }

  ListOffsetsResponseData.ListOffsetsPartitionResponse offset(
      TopicPartition tp, int replica, long time) throws IOException {
    ListOffsetsResponseData r =
        request(
            new ListOffsetsRequestData()
                .setReplicaId(replica)
                .setTopics(
                    List.of(
                        new ListOffsetsRequestData.ListOffsetsTopic()
                            .setName(tp.topic())
                            .setPartitions(
                                List.of(
                                    new ListOffsetsRequestData.ListOffsetsPartition()
                                        .setPartitionIndex(tp.partition())
                                        .setTimestamp(time))))),
            5);
    return r.topics().get(0).partitions().get(0);
  }

  FetchResponseData.PartitionData fetch(TopicPartition tp) throws IOException {
    FetchResponseData r =
        request(
            new FetchRequestData()
                .setReplicaId(-1)
                .setTopics(
                    List.of(
                        new FetchRequestData.FetchTopic()
                            .setTopic(tp.topic())
                            .setPartitions(
                                List.of(
                                    new FetchRequestData.FetchPartition()
                                        .setPartition(tp.partition())
                                        .setFetchOffset(offset(tp, -2, -2).offset()))))),
            11);
    return r.responses().get(0).partitions().get(0);
  }
}
