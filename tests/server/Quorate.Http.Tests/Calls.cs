using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Protocol;

namespace Quorate.Http.Tests;

/// <summary>A small gRPC service for tests. The constants are the paths of its methods.</summary>
internal sealed class Calls : CallObserver
{
    /// <summary>A method that returns the length of the request's Value field.</summary>
    public const string Put = "/t/Put";

    /// <summary>
    /// A method that returns as many bytes as the request's Limit field says. The bytes are random if Revision is set.
    /// </summary>
    public const string Get = "/t/Get";

    /// <summary>A method that responds like Get, but marks the call as one that has changed data, like an etcd put.</summary>
    public const string Write = "/t/Write";

    /// <summary>A method that returns only after the test has called Release.</summary>
    public const string Wait = "/t/Wait";

    /// <summary>A method that returns only when the call is cancelled.</summary>
    public const string Hang = "/t/Hang";

    /// <summary>A streaming method that never reads its requests.</summary>
    public const string Deaf = "/t/Deaf";

    /// <summary>A streaming method that answers each request with the length of that request's Value field.</summary>
    public const string Echo = "/t/Echo";

    /// <summary>A method that fails with a gRPC error that has trailers.</summary>
    public const string Fail = "/t/Fail";

    private static readonly byte[] s_contentType = [0x0f, 0x10, 16, .. "application/grpc"u8];

    private readonly GrpcDispatcher _dispatcher;
    private readonly Lock _gate = new();
    private readonly List<TaskCompletionSource> _waiting = [];
    private int _gets;

    public Calls() => _dispatcher = new GrpcDispatcher(new ObservedGrpcMethod[]
    {
        new ProtobufUnaryMethod<PutRequest, DeleteRangeResponse>(Put, PutRequest.Parser.ParseFrom, (request, _) =>
            Task.FromResult(new DeleteRangeResponse { Deleted = request.Value.Length }), this),
        new ProtobufUnaryMethod<RangeRequest, PutRequest>(Get, RangeRequest.Parser.ParseFrom, (request, _) =>
            Task.FromResult(Answer(request)), this),
        new ProtobufUnaryMethod<RangeRequest, PutRequest>(Write, RangeRequest.Parser.ParseFrom, (request, call) =>
        {
            ((GrpcCall)call).HasWritten = true;
            return Task.FromResult(Answer(request));
        }, this),
        new ProtobufUnaryMethod<RangeRequest, PutRequest>(Hang, RangeRequest.Parser.ParseFrom, async (_, call) =>
        {
            await Task.Delay(Timeout.Infinite, call.CancellationToken);
            return new PutRequest();
        }, this),
        new StreamingGrpcMethod<PutRequest, PutRequest>(Deaf, PutRequest.Parser.ParseFrom,
            (_, _, call) => Task.Delay(Timeout.Infinite, call.CancellationToken), _ => 0, (_, _) => { }, this),
        new ProtobufUnaryMethod<RangeRequest, DeleteRangeResponse>(Wait, RangeRequest.Parser.ParseFrom, async (_, _) =>
        {
            await WaitAsync();
            return new DeleteRangeResponse();
        }, this),
        new ProtobufUnaryMethod<PutRequest, PutRequest>(Fail, PutRequest.Parser.ParseFrom, (_, _) => throw new RpcException(
            new Status(StatusCode.Unknown, "no"), new Grpc.Core.Metadata { { "why-bin", [0xff, 0] }, { "who", "m3" } }), this),
        new StreamingGrpcMethod<PutRequest, DeleteRangeResponse>(Echo, PutRequest.Parser.ParseFrom,
            async (requests, responses, call) =>
        {
            while (await requests.MoveNext(call.CancellationToken))
            {
                await responses.WriteAsync(new DeleteRangeResponse { Deleted = requests.Current.Value.Length });
            }
        }, response => response.CalculateSize(), (response, memory) => response.WriteTo(memory.Span), this),
    }.ToDictionary(method => method.Path));

    public override int MaxReceiveBytes => 2 << 20;

    public override bool IsLongLived => AreLongLived;

    public bool AreLongLived { get; set; }

    /// <summary>The number of calls that have started and not ended.</summary>
    public int Running { get; private set; }

    /// <summary>How often the handler of Get has run.</summary>
    public int Gets => Volatile.Read(ref _gets);

    public GrpcMethod Find(RequestHead head) => _dispatcher.Find(head);

    public override Status Started(GrpcCall call)
    {
        lock (_gate)
        {
            Running++;
        }

        return Status.DefaultSuccess;
    }

    public override void Ended(GrpcCall call, Status status)
    {
        lock (_gate)
        {
            Running--;
        }
    }

    public override Status Translate(Exception error, ServerCallContext call) => (error as RpcException)?.Status ?? new(
        error is OperationCanceledException && call.Deadline < DateTime.MaxValue ? StatusCode.DeadlineExceeded
            : StatusCode.Unknown, error.Message);

    /// <summary>Lets the pending calls of the gRPC method Wait return.</summary>
    public void Release()
    {
        List<TaskCompletionSource> waiting;
        lock (_gate)
        {
            waiting = [.. _waiting];
            _waiting.Clear();
        }

        waiting.ForEach(one => one.TrySetResult());
    }

    /// <summary>Encodes the request headers of a gRPC call with HPACK.</summary>
    public static byte[] Head(string path, params (string Name, string Value)[] metadata) =>
    [
        0x83, 0x86, 0x04, (byte)path.Length, .. Encoding.ASCII.GetBytes(path), .. s_contentType,
        .. metadata.SelectMany(pair => (byte[])[0, (byte)pair.Name.Length, .. Encoding.ASCII.GetBytes(pair.Name),
        (byte)pair.Value.Length, .. Encoding.ASCII.GetBytes(pair.Value)]),
    ];

    /// <summary>Encodes a message with its gRPC length prefix.</summary>
    public static byte[] Message(IMessage message)
    {
        byte[] bytes = message.ToByteArray(), prefix = new byte[GrpcStreamBase.PrefixLength];
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), bytes.Length);
        return [.. prefix, .. bytes];
    }

    public static byte[] Frame(FrameType type, FrameFlags flags, uint stream, params ReadOnlySpan<byte> payload)
    {
        byte[] head = new byte[9];
        BinaryPrimitives.WriteInt32BigEndian(head, payload.Length << 8);
        head[3] = (byte)type;
        head[4] = (byte)flags;
        BinaryPrimitives.WriteUInt32BigEndian(head.AsSpan(5), stream);
        return [.. head, .. payload];
    }

    private PutRequest Answer(RangeRequest request)
    {
        Interlocked.Increment(ref _gets);
        byte[] value = new byte[request.Limit];
        if (request.Revision != 0)
        {
            new Random((int)request.Revision).NextBytes(value);
        }

        return new PutRequest { Value = ByteString.CopyFrom(value) };
    }

    private Task WaitAsync()
    {
        lock (_gate)
        {
            var one = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiting.Add(one);
            return one.Task;
        }
    }
}
