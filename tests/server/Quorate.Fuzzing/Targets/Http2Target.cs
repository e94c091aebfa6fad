using System.Buffers;
using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Fuzzing.Engine;
using Quorate.Http.Callers;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Protocol;

namespace Quorate.Fuzzing.Targets;

/// <summary>
/// Fuzzes the HTTP/2 server. The input is everything that a client sends after the preface. For any input, the server must end
/// the connection after the client closes it, and must release all calls and buffered requests.
/// </summary>
internal sealed class Http2Target : Target
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(20);

    private readonly Observer _observer = new();
    private readonly Http2Server _server;

    public Http2Target()
    {
        var methods = new GrpcMethodTable(_ => _observer);
        methods.Replace(new ProtobufUnaryMethod<PutRequest, PutResponse>("/p", PutRequest.Parser.ParseFrom, (_, _) =>
            Task.FromResult(new PutResponse()), _observer));
        methods.Replace(new StreamingGrpcMethod<PutRequest, PutRequest>("/s", PutRequest.Parser.ParseFrom,
            async (requests, responses, call) =>
        {
            while (await requests.MoveNext(call.CancellationToken).ConfigureAwait(false))
            {
                await responses.WriteAsync(requests.Current).ConfigureAwait(false);
            }
        }, response => response.CalculateSize(), (response, memory) =>
            Google.Protobuf.MessageExtensions.WriteTo(response, memory.Span), _observer));
        var calls = new GrpcDispatcher(methods.Methods);
        _server = new Http2Server(
            http => http.Response.WriteAsync("hello"),
            head => GrpcCallHeaders.IsGrpc(head.Find("content-type")) ? calls.Find(head) : null,
            new Http2Limits { MaxStreams = 100 }, new AccountFinder(new Accounts(1 << 20)));
    }

    public override string Name => "http2";

    public override IReadOnlyList<byte[]> Words { get; } =
    [
        Frame(4, 0, 0), Frame(4, 1, 0), Frame(0, 1, 1, 0, 0, 0, 0, 0), Frame(0, 0, 3, 0, 0, 0, 0, 9, 1),
            Frame(3, 0, 1, 0, 0, 0, 8), Frame(8, 0, 0, 0, 0, 1, 0),
        Frame(8, 0, 1, 0x7f, 0xff, 0xff, 0xff), Frame(6, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8), Frame(7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0),
            Frame(9, 4, 1, 0x82),
        Frame(4, 0, 0, 0, 4, 0, 0, 0, 1), Frame(1, 5, 5, Head("/p")), Frame(1, 4, 7, Head("/s")),
    ];

    public override IEnumerable<byte[]> Samples() =>
    [
        [.. Frame(4, 0, 0), .. Frame(1, 4, 1, Head("/p")), .. Frame(0, 1, 1, 0, 0, 0, 0, 3, 0x0a, 1, 65)],
        [.. Frame(4, 0, 0), .. Frame(1, 4, 1, Head("/s")), .. Frame(0, 0, 1, 0, 0, 0, 0, 3, 0x0a), .. Frame(0, 1, 1, 1, 65)],
        [.. Frame(4, 0, 0), .. Frame(1, 5, 1, 0x82, 0x86, 0x84), .. Frame(8, 0, 0, 0, 0, 1, 0), .. Frame(3, 0, 1, 0, 0, 0, 8)],
    ];

    /// <summary>Corrects the length field of each HTTP/2 frame in a mutated input, so that the frame fits in the input.</summary>
    public override void Repair(byte[] input)
    {
        const int HeadLength = 9;
        for (int place = 0; place + HeadLength <= input.Length;)
        {
            int length = Math.Min(input[place + 2], input.Length - place - HeadLength);
            (input[place], input[place + 1], input[place + 2]) = (0, 0, (byte)length);
            place += HeadLength + length;
        }
    }

    public override string Run(byte[] input)
    {
        var toServer = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        var toClient = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        toServer.Writer.Write([.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. input]);
        toServer.Writer.Complete();
        var context = new DefaultConnectionContext("fuzz", new Duplex(toServer.Reader, toClient.Writer),
            new Duplex(toClient.Reader, toServer.Writer));
        Expect(_server.RunAsync(context).Wait(s_timeout), "the connection does not end");
        Expect(SpinWait.SpinUntil(() => _observer.Running == 0, s_timeout), "a call does not end");
        Expect(SpinWait.SpinUntil(() => _server.AccountFinder.Accounts.Budget.Used == 0, s_timeout), "memory is still counted");
        toClient.Writer.Complete();
        return toClient.Reader.TryRead(out ReadResult read) ? Outcome(read.Buffer) : "";
    }

    /// <summary>
    /// Returns the types and flags of the HTTP/2 frames that the server sent, and the reason in its GOAWAY frame, as text.
    /// </summary>
    private static string Outcome(ReadOnlySequence<byte> bytes)
    {
        const int HeadLength = 9, GoAway = 7, MostFrames = 12;
        byte[] all = bytes.ToArray();
        string outcome = "";
        for (int place = 0, count = 0; place + HeadLength <= all.Length && count < MostFrames; count++)
        {
            int length = (all[place] << 16) | (all[place + 1] << 8) | all[place + 2];
            outcome += $"{all[place + 3]}.{all[place + 4]} ";
            if (all[place + 3] == GoAway)
            {
                return outcome + System.Text.Encoding.ASCII.GetString(all, place + HeadLength + 8, length - 8);
            }

            place += HeadLength + length;
        }

        return outcome;
    }

    private static byte[] Head(string path) =>
        [0x83, 0x86, 0x04, (byte)path.Length, .. System.Text.Encoding.ASCII.GetBytes(path), 0x0f, 0x10, 16,
            .. "application/grpc"u8];

    private static byte[] Frame(byte type, byte flags, byte stream, params byte[] payload) =>
        [0, 0, (byte)payload.Length, type, flags, 0, 0, 0, stream, .. payload];

    private sealed class Observer : CallObserver
    {
        private int _running;

        public int Running => Volatile.Read(ref _running);

        public override int MaxReceiveBytes => 1 << 20;

        public override Status Started(GrpcCall call)
        {
            Interlocked.Increment(ref _running);
            return Status.DefaultSuccess;
        }

        public override void Ended(GrpcCall call, Status status) => Interlocked.Decrement(ref _running);

        public override Status Translate(Exception error, ServerCallContext call) => new(StatusCode.Unknown, error.Message);
    }

    private sealed class Duplex(PipeReader input, PipeWriter output) : IDuplexPipe
    {
        public PipeReader Input => input;

        public PipeWriter Output => output;
    }
}
