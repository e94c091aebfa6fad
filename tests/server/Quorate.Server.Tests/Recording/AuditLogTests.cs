using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Server.Hosting;
using Quorate.Server.Recording;

namespace Quorate.Server.Tests.Recording;

public sealed class AuditLogTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(1);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task A_stalled_output_blocks_nobody_and_the_lost_records_are_marked_in_their_place()
    {
        var resumed = new TaskCompletionSource();
        using var output = new Output(() => resumed.Task.Wait(s_limit));
        AuditLog audit = Open(output);
        foreach (int number in Enumerable.Range(1, 5))
        {
            audit.Add(Put(number), AuditLog.MaxWeight / 2);
        }

        Assert.Equal(3, audit.Lost);
        resumed.SetResult();
        Assert.True(SpinWait.SpinUntil(() => output.Summary.Contains("lost3"), s_limit));
        audit.Add(Put(6), 1);
        await audit.DisposeAsync();
        Assert.Equal(["started", "1", "2", "lost3", "6", "stopped"], output.Summary);
    }

    [Fact]
    public async Task Records_that_a_full_disk_refused_are_reported_when_it_has_space_again()
    {
        var freed = new TaskCompletionSource();
        using var output = new Output(() => _ = freed.Task.IsCompleted ? 0 : throw new IOException("full"));
        AuditLog audit = Open(output);
        audit.Add(Put(1), 1);
        audit.Add(Put(2), 1);
        Assert.True(SpinWait.SpinUntil(() => audit.Lost == 2, s_limit));
        freed.SetResult();
        audit.Add(Put(3), 1);
        await audit.DisposeAsync();
        Assert.Equal(["started", "lost2", "3", "stopped"], output.Summary);
    }

    [Fact]
    [NotOnWindows]
    public void A_link_whose_target_was_deleted_gets_a_new_one()
    {
        string target = Path.GetTempFileName(), link = File.CreateSymbolicLink(target + ".link", target).FullName;
        using var file = new AuditFile(link, LogRotation.Parse("{}"), _time);
        file.Write("a\n"u8);
        File.Delete(target);
        file.Write("b\n"u8);
        Assert.Equal("b\n", File.ReadAllText(target));
        Array.ForEach([target, link], File.Delete);
    }

    [Fact]
    public void A_line_is_printable_ASCII_and_keeps_keys_and_names_exactly()
    {
        const string Odd = "a\n\e[2J\u202e\"é";
        var lines = new AuditLineFormatter("m");
        lines.Add(new FinishedCall(new Caller(Odd, null), "Txn",
            [new RecordedKeyAccess(default, ByteString.CopyFromUtf8(Odd), ByteString.CopyFrom(0xff))]));
        Assert.False(lines.Written[..^1].ContainsAnyExceptInRange((byte)' ', (byte)'~'));
        JsonNode line = JsonNode.Parse(lines.Written)!, key = line["keys"]![0]!;
        Assert.Equal((Odd, Odd, "/w=="), ($"{line["user"]}", $"{key["key"]}", $"{key["range_end_base64"]}"));
    }

    [Theory]
    [InlineData("missing/audit.log")]
    [InlineData("file/audit.log")]
    [InlineData("folder")]
    public async Task A_path_that_can_never_be_written_stops_the_start(string name)
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-audit-");
        folder.CreateSubdirectory("folder");
        File.WriteAllText(Path.Combine(folder.FullName, "file"), "");
        string path = Path.GetFullPath(name, folder.FullName);
        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = Path.Combine(folder.FullName, "data"),
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            Flags = { ["audit-log"] = path },
        }, TestContext.Current.CancellationToken));
        Assert.StartsWith("cannot write --audit-log: ", error.Message);
        Assert.Contains(path, error.Message);
        folder.Delete(recursive: true);
    }

    [Fact]
    public void The_file_is_rotated_by_size_and_follows_a_rename()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-audit-");
        string path = Path.Combine(folder.FullName, "audit.log");
        using (var file = new AuditFile(path, new LogRotation(4, 0, MaxBackups: 1, false, false), _time))
        {
            file.Write("a\n"u8);
            File.Move(path, path + ".1");
            foreach (char letter in "bcdef")
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                file.Write([(byte)letter, (byte)'\n']);
            }
        }

        Assert.Equal(["a\n", "d\ne\n", "f\n"], folder.GetFiles().Select(each => File.ReadAllText(each.FullName)).Order());
        folder.Delete(recursive: true);
    }

    private static FinishedCall Put(int revision) => new(Caller.None, "Put", []) { Revision = revision };

    private AuditLog Open(Output output) =>
        new(output, "m", new EtcdLog(LogLevel.Warn, Array.Empty<string>(), isConsole: false, _time), _time);

    private sealed class Output(Action beforeWrite) : IAuditOutput
    {
        private volatile string _text = "";

        public IEnumerable<string> Summary => _text.Split('\n')[..^1].Select(line => JsonNode.Parse(line)!)
            .Select(line => $"{line["event"]}{line["count"]}{line["revision"]}");

        public void Write(ReadOnlySpan<byte> lines)
        {
            beforeWrite();
            _text += Encoding.UTF8.GetString(lines);
        }

        public void Dispose()
        {
        }
    }
}
