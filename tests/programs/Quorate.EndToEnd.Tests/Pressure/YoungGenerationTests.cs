using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Pressure;

/// <summary>
/// Only the native executable has a young generation of 24 MiB on every processor. That size is just too large for 504 MiB of
/// memory and just fits 512 MiB, so one of these cases fails if the runtime ignores the setting.
/// </summary>
public sealed class YoungGenerationTests
{
    [Theory]
    [InlineData(256, null, "c00000", 135)]
    [InlineData(256, "1800000", "1800000", 129)]
    [InlineData(504, null, "17a0000", 285)]
    [InlineData(512, null, null, 290)]
    public async Task A_small_member_lowers_its_young_generation_or_else_its_limit(long memory, string? given, string? young,
        long limit)
    {
        const string Variable = "DOTNET_GCgen0size";
        await using var member = new ClusterMember("m1", Host.Loopback(), Programs.Etcd);
        member.Variables["DOTNET_GCTotalPhysicalMemory"] = $"{memory << 20:x}";
        member.Variables["DOTNET_GCHeapHardLimit"] = $"{memory * 3 << 18:x}";
        if (given is not null)
        {
            member.Variables[Variable] = given;
        }

        member.Start(member.PeerEntry);
        await Ctl.To(member).UntilAsync(_ => true, "get", "ready");

        string process = $"/proc/{member.Program!.Id}";
        Assert.Equal(young, (await File.ReadAllTextAsync($"{process}/environ")).Split('\0').Select(each => each.Split('='))
            .SingleOrDefault(each => each[0] == Variable)?[1]);
        Assert.Equal("etcd\n", await File.ReadAllTextAsync($"{process}/comm"));
        Assert.Equal(limit, (long)await Metric.ReadAsync(member.Host.ClientUrl, "quorate_memory_data_limit_bytes") >> 20);
    }
}
