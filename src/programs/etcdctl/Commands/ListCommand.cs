using System.Globalization;
using Google.Protobuf;
using Quorate.Admin.Observing;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "ls": lists one level of keys.</summary>
internal static class ListCommand
{
    private static readonly Flag<string> s_separator = Flag.Text("separator", "/", "Text that ends the name of a folder")
        .Where(text => text.Length > 0, "must not be empty");
    private static readonly Flag<long> s_revision = Flag.Unsigned("rev", 0, "Revision to list; 0 means the latest one");

    public static readonly CtlCommand Command = new("ls", "[options] [folder]",
        "Lists the keys and folders directly in a folder, at one revision. A folder is the keys that begin alike up to the "
        + "next separator. It is printed with that separator, and the keys in it are skipped. The argument may omit its last "
        + "separator",
        "etcdctl ls /config/", flags => flags.Add(s_separator, s_revision), RunAsync)
    {
        YieldsAbbreviations = true,
    };

    private static async Task<int> RunAsync(CtlContext context)
    {
        string folder = context.Arguments.Count <= 1 ? string.Concat(context.Arguments)
            : throw CommandException.BadArguments("ls command takes at most one folder");

        // Without its last separator, the prefix of /service/pg would also cover the neighbour /service/pg2/.
        string separator = context.Flags.Get(s_separator);
        ByteString prefix =
            ToBytes(folder.Length == 0 || folder.EndsWith(separator, StringComparison.Ordinal) ? folder : folder + separator);
        Printer printer = context.Printer;
        await using EtcdClient client = await context.ConnectForPagesAsync().ConfigureAwait(false);
        var live = new LivePrefixClient(client, prefix);
        var reader = new FolderReader(request => live.ReadPageAsync(request, default), prefix, ToBytes(separator));
        var listing = new RangeResponse();
        await foreach (List<KeyValue> page in reader.ReadAsync(context.Flags.Get(s_revision)).ConfigureAwait(false))
        {
            if (printer.IsSimple)
            {
                printer.Print(null, () => page.ForEach(entry => printer.Bytes(entry.Key)), _ => { });
            }
            else
            {
                listing.Kvs.AddRange(page);
            }
        }

        (listing.Header, listing.Count) = (reader.Header, listing.Kvs.Count);
        printer.Print(listing, () => { }, json => WriteJson(json, listing, printer.IsHex), () => PrintFields(printer, listing),
            () => ToTable(listing, printer.IsHex));
        return ExitCodes.Success;
    }

    private static ByteString ToBytes(string text) => ByteString.CopyFrom(GoText.ToBytes(text));

    private static void WriteJson(JsonWriter json, RangeResponse listing, bool isHex) => json.Object(() =>
    {
        json.Header("header", listing.Header, isHex);
        json.Name("entries").Array(listing.Kvs, entry => json.Object(() =>
        {
            json.Bytes("key", entry.Key);
            json.Truth("folder", FolderReader.IsFolder(entry));
            json.Number("create_revision", entry.CreateRevision);
            json.Number("mod_revision", entry.ModRevision);
            json.Number("version", entry.Version);
            json.Number("lease", entry.Lease);
        }));
    });

    private static void PrintFields(Printer printer, RangeResponse listing)
    {
        printer.HeaderFields(listing.Header);
        foreach (KeyValue entry in listing.Kvs)
        {
            if (FolderReader.IsFolder(entry))
            {
                printer.QuotedField("Folder", entry.Key.Span);
            }
            else
            {
                printer.PairFields("", entry);
            }
        }

        printer.Field("Count", listing.Count);
    }

    private static Table ToTable(RangeResponse listing, bool isHex)
    {
        var table = new Table("NAME", "TYPE", "MOD REVISION", "VERSION", "LEASE");
        foreach (KeyValue entry in listing.Kvs)
        {
            table.Add(CallReportText.Key(entry.Key.Span, isHex), FolderReader.IsFolder(entry) ? "folder" : "key",
                Number(entry.ModRevision), Number(entry.Version), entry.Lease == 0 ? "" : GoText.LeaseId(entry.Lease));
        }

        return table;

        static string Number(long number) => number == 0 ? "" : number.ToString(CultureInfo.InvariantCulture);
    }
}
