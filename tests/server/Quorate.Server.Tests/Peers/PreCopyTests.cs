using System.IO.Pipelines;
using System.Net;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Server.Peers;
using Quorate.Server.Tests.Api;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Server.Tests.Peers;

public sealed class PreCopyTests
{
    [Fact]
    public async Task Copying_the_database_to_a_peer_completes_even_if_its_pages_change_faster_than_they_are_sent()
    {
        IFileSystem files = new SimulatedDisk(1).Mount();
        using var records = new MemoryStream();

        await CopyUnderWritesAsync(files, long.MaxValue, records);

        records.Position = 0;
        using (IFile file = files.Open("/target", OpenMode.Create))
        {
            await IncrementalCopy.StoreAsync(records, file, SnapshotPreCopyReceiver.MaxSize,
                TestContext.Current.CancellationToken);
        }

        using var target = Backend.Open(files, "/target", new BoltOptions { InitialMapSize = 1 << 25 });
        byte[] rounds = [.. target.ReadAll(Buckets.Lease).Select(pair => pair.Value[0])];
        Assert.Equal(Enumerable.Repeat(rounds[0], 200), rounds);
    }

    [Fact]
    public async Task A_snapshot_is_taken_in_the_end_even_if_pages_change_faster_than_they_are_copied_ahead()
    {
        await using TestServer server = await TestServer.StartAsync();
        await WriteAsync(megabytes: 17);
        long size = server.Member.Backend.Size;
        int requests = 0;
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using WebApplication receiver = builder.Build();
        receiver.Run(ReceiveAsync);
        await receiver.StartAsync();
        var transport = new PeerTransport(new SocketsHttpHandler { UseProxy = false }, new FakeTimeProvider());
        transport.Start(server.Member);
        transport.AddRemote(7, [.. receiver.Urls]);

        await Eventually.HoldsAsync(() => transport.PrepareSnapshot(7));

        await transport.StopAsync();
        Assert.InRange(requests, 2, 2 + (2 * size / (8 << 20)));

        async Task ReceiveAsync(HttpContext call)
        {
            if (call.Request.Path == PeerEndpoints.PagesPath)
            {
                await call.Request.Body.CopyToAsync(Stream.Null);
                await WriteAsync(megabytes: ++requests < 9 ? 10 : 0);
            }

            call.Response.StatusCode = StatusCodes.Status204NoContent;
        }

        async Task WriteAsync(int megabytes)
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[1 << 20]) };
            await Task.WhenAll(Enumerable.Range(0, megabytes).Select(_ => server.Keys.PutAsync(put).ResponseAsync));
            (await server.Member.SnapshotAsync(CancellationToken.None)).Dispose();
        }
    }

    /// <summary>
    /// The sender's database file grows during copying, because an open read transaction prevents the reuse of freed pages.
    /// </summary>
    [Fact]
    public async Task Copying_the_database_to_a_peer_is_aborted_if_the_senders_database_file_grows_too_much()
    {
        IOException error = await Assert.ThrowsAsync<IOException>(() =>
            CopyUnderWritesAsync(new SimulatedDisk(1).Mount(), limit: 1 << 20, Stream.Null));

        Assert.StartsWith("the receiver is too slow", error.Message);
    }

    [Fact]
    public async Task Sending_a_whole_database_is_aborted_when_the_receiver_reads_nothing_for_30_seconds()
    {
        var time = new FakeTimeProvider();
        using var source = Backend.Open(new SimulatedDisk(1).Mount(), "/source", new BoltOptions { InitialMapSize = 1 << 25 });
        using var database = new ReadTransactionHold(source.BeginCopy()) { Holder = "copy" };
        using var limit = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        var unread = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        Task copying = PeerTransport.WriteCopyAsync(database, unread.Writer.AsStream(), limit, limit.Token);

        time.Advance(PreCopy.Patience);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => copying);
    }

    /// <summary>Also checks that the sender holds no extra read transaction on its database while it sends data.</summary>
    [Fact]
    public async Task A_database_copy_sent_to_a_peer_includes_the_writes_made_during_the_transfer()
    {
        IFileSystem files = new SimulatedDisk(1).Mount();
        using var source = Backend.Open(files, "/source", new BoltOptions { InitialMapSize = 1 << 25 });
        void Write(int first, int count, byte value)
        {
            for (int key = first; key < first + count; key++)
            {
                source.Put(Buckets.Lease, BitConverter.GetBytes(key), [.. Enumerable.Repeat(value, 10_000)]);
            }

            source.Commit();
        }

        Write(0, 300, 0);
        using var records = new MemoryStream();
        byte parts = 0;
        await PreCopy.WriteAllAsync(source, state => new ReadTransactionHold(state) { Holder = "copy" }, part =>
        {
            Assert.Equal(1, source.OpenReads);
            records.Write(part.Span);
            if (++parts < 5)
            {
                Write(10 * parts, 5, parts);
            }

            return default;
        });

        records.Position = 0;
        using (IFile file = files.Open("/target", OpenMode.Create))
        {
            await IncrementalCopy.StoreAsync(records, file, SnapshotPreCopyReceiver.MaxSize,
                TestContext.Current.CancellationToken);
        }

        using var target = Backend.Open(files, "/target", new BoltOptions { InitialMapSize = 1 << 25 });
        Assert.InRange(parts, 6, 10);
        Assert.Equal(source.ReadAll(Buckets.Lease).Select(pair => pair.Value),
            target.ReadAll(Buckets.Lease).Select(pair => pair.Value));
    }

    /// <summary>
    /// Copies a database in chunks, and overwrites all values in the source database after each chunk. The first overwrite fills
    /// each value with the byte 1, the second with the byte 2, and so on.
    /// </summary>
    private static async Task CopyUnderWritesAsync(IFileSystem files, long limit, Stream records)
    {
        using var source = Backend.Open(files, "/source", new BoltOptions { InitialMapSize = 1 << 25 });
        var time = new FakeTimeProvider();
        LongReadLimiter states = new Keyspace(source, new Lessor(source, time, 1)).OldStates;
        (states.Time, states.PageLimit) = (time, () => limit);
        byte round = 0;
        ValueTask Overwrite(ReadOnlyMemory<byte> part)
        {
            Assert.InRange(++round, 1, 50);
            records.Write(part.Span);
            for (int key = 0; key < 200; key++)
            {
                source.Put(Buckets.Lease, BitConverter.GetBytes(key), [.. Enumerable.Repeat(round, 10_000)]);
            }

            source.Commit();
            time.Advance(LongReadLimiter.Interval);
            return default;
        }

        await Overwrite(default);
        await PreCopy.WriteAllAsync(source, state => states.Hold(state, "copy", isForPeer: true), Overwrite);
    }
}
