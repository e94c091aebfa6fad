using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Admin.Plans;
using Quorate.Protocol.KeyValues;

namespace Quorate.WebConsole;

/// <summary>Sends the file of "etcdctl export" in pieces, as progress, and no faster than the page reads them.</summary>
internal static class ExportRoute
{
    private const int PieceLength = 32 * 1024;

    public static async Task<JsonObject> ExportAsync(ConsoleCall call)
    {
        var live = new LivePrefixClient(call.Client, ByteString.FromBase64(call.Text("prefix")));
        long revision = (await live.ReadHeadAsync(call.Cancellation)).Revision;
        var text = new StringBuilder();
        await using var output = new StringWriter(text);
        var writer = new ExportWriter(output, live.Prefix, isAscii: false);
        await foreach (KeyValue pair in live.ReadAsync(revision, mayAdvance: false, call.Cancellation))
        {
            writer.Add(pair);
            if (text.Length >= PieceLength)
            {
                await SendAsync();
            }
        }

        writer.End();
        await SendAsync();
        return new JsonObject { ["revision"] = revision, ["count"] = writer.Count, ["leased"] = writer.Leased };

        async Task SendAsync()
        {
            await call.SendAsync(new JsonObject { ["text"] = text.ToString(), ["count"] = writer.Count });
            text.Clear();
        }
    }
}
