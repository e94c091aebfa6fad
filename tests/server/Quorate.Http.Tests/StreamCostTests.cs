using System.Runtime.ExceptionServices;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Http.Listening;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>What it costs to keep a stream and to end it.</summary>
public sealed class StreamCostTests : CallTestBase
{
    [Fact]
    public async Task Streams_beyond_the_limit_of_the_listener_are_refused_until_others_end_and_short_calls_pass()
    {
        List<string> lines = [];
        ConnectionLimit = new ConnectionLimit("client", new ConnectionCapacity(new HeapPlan(() => 0)), long.MaxValue,
            new EtcdLog(LogLevel.Info, (_, message, _) => lines.Add(message)));
        await BeginAsync();
        for (uint stream = 1; stream < 2 * ConnectionCapacity.Least; stream += 2)
        {
            await OpenAsync(stream, Deaf);
        }

        await PutAsync(1001);
        TestConnection full = Client;
        await BeginAsync();
        await CallAsync(1, Echo, new PutRequest());
        Assert.Contains(Refused, await TrailersAsync(1));
        Assert.Equal(["connections and streams fill their memory; new streams are refused"], lines);
        await PutAsync(3);

        await full.DisposeAsync();
        for (uint stream = 5; stream < 4 * ConnectionCapacity.Least; stream += 2)
        {
            await CallAsync(stream, Echo, new PutRequest());
            Assert.Contains(StatusOk, await TrailersAsync(stream));
        }
    }

    [Fact]
    public async Task A_cancelled_stream_ends_without_a_throw()
    {
        var isOurs = new AsyncLocal<bool> { Value = true };
        int throws = 0;
        await BeginAsync(only: new StreamingGrpcMethod<PutRequest, PutRequest>(Echo, PutRequest.Parser.ParseFrom,
            (requests, _, call) => requests.MoveNext(call.CancellationToken), _ => 0, (_, _) => { }, Service));
        await OpenAsync(1, Echo);
        await Eventually.HoldsAsync(() => Service.Running == 1);

        AppDomain.CurrentDomain.FirstChanceException += Count;
        await CancelAsync(1);
        await Eventually.HoldsAsync(() => Service.Running == 0);
        AppDomain.CurrentDomain.FirstChanceException -= Count;

        Assert.Equal(0, throws);

        void Count(object? sender, FirstChanceExceptionEventArgs thrown) => Interlocked.Add(ref throws, isOurs.Value ? 1 : 0);
    }
}
