using Quorate;
using Quorate.Client;

namespace ProgramOfAUser;

/// <summary>
/// A client program written against the first release of the NuGet packages. It contains expressions that new overloads or types
/// could make ambiguous, and must keep compiling and working without changes.
/// </summary>
public sealed class EarlierProgram
{
    [Fact]
    public async Task A_client_program_written_for_the_first_release_still_compiles_and_runs()
    {
        await using Quorate.Client.Tests.TestMember member = await Quorate.Client.Tests.TestMember.StartAsync();
        await using var client = new EtcdClient(
            new EtcdClientOptions { Endpoints = [member.Endpoint], CallTimeout = TimeSpan.FromSeconds(60) });
        Assert.Equal(2, await client.PutAsync("k", "v", default));
        Assert.Equal(3, await client.PutAsync("k", "w", cancellation: default));
        Assert.Equal(1, (await client.RangeAsync("k", default)).Count);
        try
        {
            await client.PutAsync("k", "v", lease: 5);
        }
        catch (EtcdException error) when (error.Code == Grpc.Core.StatusCode.NotFound)
        {
            Assert.IsAssignableFrom<Quorate.EtcdException>(error);
        }

        using var stop = new CancellationTokenSource();
        EtcdSession session = await client.OpenSessionAsync(default, stop.Token);
        CancellationToken whileHeld = session.Lost;
        await using (EtcdLock held = await session.LockAsync("build", stop.Token))
        {
            Assert.True((await client.CommitAsync(new EtcdTransaction().If(held.IsHeld))).Succeeded);
        }

        await session.DisposeAsync();
        Assert.True(whileHeld.IsCancellationRequested);
        await foreach (WatchBatch batch in client.WatchAsync("k", new WatchOptions { StartRevision = 2 }, stop.Token)
            .WithCancellation(default))
        {
            Assert.Equal("v", batch.Events[0].Pair.ValueText);
            break;
        }

        Assert.IsAssignableFrom<EtcdException>(new EtcdCompactedException(1));
        Assert.Equal("no", new EtcdException(Grpc.Core.StatusCode.Unknown, "no").Message);
    }
}
