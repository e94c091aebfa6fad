import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.grpc.*;
import io.grpc.netty.NettyChannelBuilder;
import io.grpc.protobuf.lite.ProtoLiteUtils;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import io.netty.channel.nio.NioEventLoopGroup;
import io.netty.channel.socket.nio.NioSocketChannel;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** The application for grpc-java, the transport of jetcd. See README.md. The numbers of fields are those of rpc.proto. */
final class Application {
    private static final CallOptions WAIT = CallOptions.DEFAULT.withWaitForReady();
    private static Channel anonymous;
    private static volatile Channel channel;

    public static void main(String[] args) throws IOException {
        var tls = SslContextBuilder.forClient().trustManager(new File("ca.pem"))
            .keyManager(new File("client.crt"), new File("client.key")).build();
        channel = anonymous = NettyChannelBuilder.forTarget(args[1].replace("https://", "")).usePlaintext()
            .eventLoopGroup(new NioEventLoopGroup(1, new DefaultThreadFactory("io", true)))
            .channelFactory(() -> secureSocket(tls)).build();
        logIn();
        long lease = number(call("etcdserverpb.Lease/LeaseGrant", message(20L)), 2);
        call("v3lockpb.Lock/Lock", message("/locks/" + args[0], lease));
        System.out.println("locked");
        start(() -> keepOpen("lost",
            () -> stream("etcdserverpb.Lease/LeaseKeepAlive", message(lease), 5, Application::onRenewal)));
        start(() -> watch("/busy", "event 0", "ended"));
        start(() -> repeat(() -> watch("/idle", "idle", "idle stopped")));
        start(() -> repeat(() -> awaitLock("/election/" + args[0], lease)));

        String key = "/keys/" + args[0];
        for (int round = 0; round < 100000; round++) {
            report("put", () -> number(child(call("etcdserverpb.KV/Put", message(key, "value")), 1), 3));
            report("get", () -> number(child(call("etcdserverpb.KV/Range", message(key)), 2), 3));
            if (round % 5 == 0) {
                // A caller that loses interest. Netty may then send the request after its RST_STREAM.
                ClientCalls.futureUnaryCall(channel.newCall(method("etcdserverpb.KV/Range"), WAIT), message(key)).cancel(true);
            }
            LockSupport.parkNanos(50_000_000);
        }
    }

    /** Debian's Netty lacks ALPN, without which gRPC refuses TLS. So TLS runs beneath gRPC, with the ALPN of the JDK. */
    private static NioSocketChannel secureSocket(SslContext tls) {
        var socket = new NioSocketChannel();
        var handler = tls.newHandler(socket.alloc());
        var parameters = handler.engine().getSSLParameters();
        parameters.setApplicationProtocols(new String[] {"h2"});
        handler.engine().setSSLParameters(parameters);
        socket.pipeline().addFirst(handler);
        return socket;
    }

    private static void report(String verb, LongSupplier revision) {
        try {
            System.out.println(verb + " " + revision.getAsLong());
        } catch (StatusRuntimeException error) {
            System.out.println("failed " + verb + ": " + error.getMessage());
        }
    }

    private static void onRenewal(UnknownFieldSet response) {
        if (number(response, 3) <= 0) {
            System.out.println("lost by expiry");
        }
    }

    private static void start(Runnable work) {
        new Thread(work).start();
    }

    private static void repeat(Runnable work) {
        for (int round = 0; round < 100000; round++) {
            work.run();
            LockSupport.parkNanos(200_000_000);
        }
    }

    private static void watch(String key, String word, String lastWord) {
        var next = new AtomicLong();
        keepOpen(lastWord, () -> stream("etcdserverpb.Watch/Watch", message(message(key, "", next.get())), 86400, response -> {
            if (number(response, 4) != 0) {
                // gRPC cancels a call whose listener throws.
                throw new IllegalStateException("the server has canceled the watch: " + bytes(response, 6).toStringUtf8());
            }
            for (ByteString event : response.getField(11).getLengthDelimitedList()) {
                UnknownFieldSet pair = child(parse(event), 2);
                next.set(number(pair, 3) + 1);
                System.out.println(word + " " + number(pair, 4));
            }
        }));
    }

    private static void awaitLock(String name, long lease) {
        try {
            var held = call("v3lockpb.Lock/Lock", message(name, lease), 86400);
            System.out.println("acquired");
            call("v3lockpb.Lock/Unlock", message(bytes(held, 2).toStringUtf8()));
        } catch (StatusRuntimeException error) {
            if (error.getStatus().getCode() != Status.Code.UNAVAILABLE) {
                System.out.println("wait stopped " + error.getMessage());
            }
        }
    }

    private static void logIn() {
        try {
            var response = callOnce(anonymous, "etcdserverpb.Auth/Authenticate", message("app", "secret"), 30);
            var headers = new Metadata();
            headers.put(Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER), bytes(response, 2).toStringUtf8());
            channel = ClientInterceptors.intercept(anonymous, MetadataUtils.newAttachHeadersInterceptor(headers));
        } catch (StatusRuntimeException error) {
            if (!error.getMessage().contains("authentication is not enabled")) {
                throw error;
            }
        }
    }

    private static UnknownFieldSet call(String name, UnknownFieldSet request) {
        return call(name, request, 30);
    }

    private static UnknownFieldSet call(String name, UnknownFieldSet request, int seconds) {
        try {
            return callOnce(channel, name, request, seconds);
        } catch (StatusRuntimeException error) {
            if (!error.getMessage().matches(".*(invalid auth token|user name is empty)")) {
                throw error;
            }
            logIn();
            return callOnce(channel, name, request, seconds);
        }
    }

    private static UnknownFieldSet callOnce(Channel through, String name, UnknownFieldSet request, int seconds) {
        return ClientCalls.blockingUnaryCall(through, method(name), WAIT.withDeadlineAfter(seconds, SECONDS), request);
    }

    private static void keepOpen(String lastWord, Supplier<Status> stream) {
        Status status = Status.UNAVAILABLE;
        for (int attempt = 0; attempt < 1000 && status.getCode() == Status.Code.UNAVAILABLE; attempt++) {
            LockSupport.parkNanos(200_000_000);
            try {
                logIn();
                status = stream.get();
            } catch (StatusRuntimeException error) {
                status = error.getStatus();
            }
        }
        System.out.println(lastWord + " " + status.getCode() + " " + Objects.toString(status.getCause(), status.getDescription()));
    }

    /** Sends the request at an interval until the stream ends. */
    private static Status stream(String name, UnknownFieldSet request, int seconds, Consumer<UnknownFieldSet> receive) {
        var end = new CompletableFuture<Status>();
        var call = channel.newCall(method(name).toBuilder().setType(MethodDescriptor.MethodType.BIDI_STREAMING).build(), WAIT);
        call.start(new ClientCall.Listener<>() {
            @Override
            public void onMessage(UnknownFieldSet response) {
                receive.accept(response);
            }

            @Override
            public void onClose(Status status, Metadata trailers) {
                end.complete(status);
            }
        }, new Metadata());
        call.request(Integer.MAX_VALUE);
        for (int sent = 0; sent < 10000 && !end.isDone(); sent++) {
            call.sendMessage(request);
            end.copy().completeOnTimeout(null, seconds, SECONDS).join();
        }
        return end.join();
    }

    private static MethodDescriptor<UnknownFieldSet, UnknownFieldSet> method(String name) {
        var codec = ProtoLiteUtils.marshaller(UnknownFieldSet.getDefaultInstance());
        return MethodDescriptor.newBuilder(codec, codec).setType(MethodDescriptor.MethodType.UNARY)
            .setFullMethodName(name).build();
    }

    /** Makes a message with the fields 1, 2 and so on. */
    private static UnknownFieldSet message(Object... fields) {
        var message = UnknownFieldSet.newBuilder();
        for (int index = 0; index < fields.length; index++) {
            var field = UnknownFieldSet.Field.newBuilder();
            if (fields[index] instanceof Long number) {
                field.addVarint(number);
            } else if (fields[index] instanceof String text) {
                field.addLengthDelimited(ByteString.copyFromUtf8(text));
            } else {
                field.addLengthDelimited(((UnknownFieldSet) fields[index]).toByteString());
            }
            message.addField(index + 1, field.build());
        }
        return message.build();
    }

    private static long number(UnknownFieldSet message, int field) {
        return message.getField(field).getVarintList().stream().findFirst().orElse(0L);
    }

    private static ByteString bytes(UnknownFieldSet message, int field) {
        return ByteString.copyFrom(message.getField(field).getLengthDelimitedList());
    }

    private static UnknownFieldSet child(UnknownFieldSet message, int field) {
        return parse(bytes(message, field));
    }

    private static UnknownFieldSet parse(ByteString bytes) {
        try {
            return UnknownFieldSet.parseFrom(bytes);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
