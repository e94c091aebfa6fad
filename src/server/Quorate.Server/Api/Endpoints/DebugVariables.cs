using System.Buffers;
using System.Text.Json;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Metrics;
using Quorate.Raft;
using Quorate.Raft.Replication;

namespace Quorate.Server.Api.Endpoints;

/// <summary>Creates the JSON of /debug/vars (spec 06 §14.3).</summary>
internal static class DebugVariables
{
    public static ReadOnlyMemory<byte> Json(RaftStatus status)
    {
        var output = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(output);
        writer.WriteStartObject();
        writer.WriteStartArray("cmdline");
        foreach (string argument in Secrets.Hide(Environment.GetCommandLineArgs()))
        {
            writer.WriteStringValue(argument);
        }

        writer.WriteEndArray();
        writer.WriteNumber("file_descriptor_limit", ProcessMetrics.FileLimit());
        writer.WriteStartObject("memstats");
        GCMemoryInfo memory = GC.GetGCMemoryInfo();
        writer.WriteNumber("Alloc", GC.GetTotalMemory(forceFullCollection: false));
        writer.WriteNumber("TotalAlloc", GC.GetTotalAllocatedBytes());
        writer.WriteNumber("HeapSys", memory.TotalCommittedBytes);
        writer.WriteNumber("NumGC", GC.CollectionCount(0));
        writer.WriteNumber("PauseTotalNs", (long)GC.GetTotalPauseDuration().TotalNanoseconds);
        writer.WriteEndObject();
        writer.WriteStartObject("raft.status");
        writer.WriteString("id", status.Id.ToString("x"));
        writer.WriteNumber("term", status.HardState.Term);
        writer.WriteString("vote", status.HardState.Vote.ToString("x"));
        writer.WriteNumber("commit", status.HardState.Commit);
        writer.WriteString("lead", status.Leader.ToString("x"));
        writer.WriteString("raftState", $"State{status.Role}");
        writer.WriteNumber("applied", status.Applied);
        writer.WriteStartObject("progress");
        foreach ((ulong id, MemberProgress progress) in status.Progress)
        {
            writer.WriteStartObject(id.ToString("x"));
            writer.WriteNumber("match", progress.Match);
            writer.WriteNumber("next", progress.Next);
            writer.WriteString("state", $"State{progress.State}");
            writer.WriteEndObject();
        }

        writer.WriteEndObject();
        writer.WriteString("leadtransferee", status.Transferee.ToString("x"));
        writer.WriteEndObject();
        writer.WriteEndObject();
        writer.Flush();
        return output.WrittenMemory;
    }
}
