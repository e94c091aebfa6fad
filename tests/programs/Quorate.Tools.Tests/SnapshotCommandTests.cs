using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class SnapshotCommandTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-snapshot-");

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>A directory in the place of the file fails after the file was opened, as a full disk does.</summary>
    [Theory]
    [InlineData("missing/s.db", "open", ".part")]
    [InlineData("directory", "write", "")]
    public async Task The_error_names_the_step_that_has_failed(string name, string step, string ending)
    {
        await using FakeServer server = await FakeServer.StartAsync(new Snapshots());
        _directory.CreateSubdirectory("directory");
        string path = Path.Combine(_directory.FullName, name);

        (int code, _, string error) =
            await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "snapshot", "save", path]);

        Assert.Contains($"Error: could not {step} {path}{ending} (", error);
        Assert.Equal(5, code);
    }

    private sealed class Snapshots : Maintenance.MaintenanceBase
    {
        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
            Task.FromResult(new StatusResponse());

        public override Task Snapshot(SnapshotRequest request, IServerStreamWriter<SnapshotResponse> responseStream,
            ServerCallContext context) =>
            responseStream.WriteAsync(new SnapshotResponse { Blob = ByteString.CopyFrom(new byte[512 + 32]) });
    }
}
