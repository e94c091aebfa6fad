using Google.Protobuf;
using Grpc.Core;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Tests.Pooling;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>The heap has no room for what an observer records about a large request.</summary>
[AuditsArrayPool]
public sealed class FailingObserverTests : CallTestBase
{
    [Fact]
    public async Task A_request_whose_arrival_cannot_be_recorded_is_refused()
    {
        await SendLargeRequestAsync(new Observer(failsAtEnd: false));

        Assert.Contains(Refused, await TrailersAsync(1));
    }

    [Fact]
    public async Task A_call_whose_end_cannot_be_logged_releases_its_memory()
    {
        var reported = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Accounts = new Accounts { Supervisor = new Supervisor((_, _, _) => reported.TrySetResult(), TimeProvider.System) };

        await SendLargeRequestAsync(new Observer(failsAtEnd: true));
        await reported.Task.WaitAsync(TimeSpan.FromMinutes(1));

        Assert.Equal((0, 0), (Accounts.Budget.Used, Accounts.Budget.Admission.Pool.Used));
    }

    private async Task SendLargeRequestAsync(CallObserver observer)
    {
        await BeginAsync(only: new ProtobufUnaryMethod<PutRequest, PutResponse>(Put, PutRequest.Parser.ParseFrom,
            (_, _) => Task.FromResult(new PutResponse()), observer));
        await OpenAsync(1, Put);
        await SendBodyAsync(1, Message(new PutRequest { Value = ByteString.CopyFrom(new byte[100_000]) }));
    }

    private sealed class Observer(bool failsAtEnd) : CallObserver
    {
        public override int MaxReceiveBytes => 1 << 20;

        public override void Received(GrpcCall call, int size) => FailIf(!failsAtEnd);

        public override void Ended(GrpcCall call, Status status) => FailIf(failsAtEnd);

        public override Status Translate(Exception error, ServerCallContext call) =>
            (error as RpcException)?.Status ?? new Status(StatusCode.Unknown, error.Message);

        private static void FailIf(bool fails)
        {
            if (fails)
            {
                throw new InsufficientMemoryException();
            }
        }
    }
}
