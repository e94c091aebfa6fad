using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Tests;

/// <summary>What "import" reads and refuses before it connects. Single quotes in the samples stand for double quotes.</summary>
[Collection("console")]
public sealed class ImportFileTests
{
    private const string Exported = "{'prefix':'/p/','keys':[{'key':'/p/','value':''},{'key':'/p/a','value':'1'}]}";
    private const string Response = "{'header':{'revision':2},'kvs':[{'key':'L3AvYQ==','value':'MQ=='}],'count':";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Any_bytes_survive_an_export(bool isAscii)
    {
        var random = new Random(1);
        string[] parts =
            ["\n", "\r", "\t", "\"", "\\", "a", "ä", "😀", "\ufeff", "\u2028", "\u007f", " ", "//", "\0", "\U000e0041"];
        ByteString Next() => random.Next(4) == 0 ? ByteString.CopyFrom(random.GetItems<byte>([0xff, 0xc3, 0xa4, 10], 3))
            : ByteString.CopyFromUtf8(string.Concat(random.GetItems(parts, random.Next(8))));
        KeyValue[] pairs = [.. Enumerable.Range(0, 5000).Select(number =>
            new KeyValue { Key = ByteString.CopyFrom([.. Encoding.ASCII.GetBytes($"{number:D4}"), .. Next()]), Value = Next() })];
        pairs[7].Value = ByteString.CopyFromUtf8(new string('ä', 200_000));
        using var text = new StringWriter();
        var writer = new ExportWriter(text, ByteString.Empty, isAscii);
        Array.ForEach(pairs, writer.Add);
        writer.End();

        using ImportFile file = ImportParser.Parse(new MemoryStream(Encoding.UTF8.GetBytes(text.ToString())));
        Assert.Equal(pairs, file.Read());
        Assert.Equal(isAscii, Ascii.IsValid(text.ToString()));
        Assert.DoesNotContain('\udb40', text.ToString());
    }

    [Theory]
    [InlineData("utf-8", true)]
    [InlineData("utf-16", true)]
    [InlineData("utf-8", false)]
    [InlineData("utf-16BE", true)]
    [InlineData("utf-32", true)]
    public void A_file_is_read_as_editors_save_it(string name, bool hasMark)
    {
        string text = (hasMark ? "\ufeff" : "")
            + "{'keys':[\r\n{'value':'ä😀','key':'b'}, // note\r\n{'key':'a','lines':[\r\n'x',\r\n'y']},\r\n],'prefix':''}\r\n";
        using ImportFile file = Parse(text, Encoding.GetEncoding(name));
        Assert.Equal(["a=x\ny", "b=ä😀"], file.Read().Select(pair => $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()}"));
    }

    [Theory]
    [InlineData("", "Exported 2 keys at revision 57.\r\n")]
    [InlineData("", "\e[?1h\e=Exported 2 keys at revision 57. By default, an import skips the 1 key with a lease.\r\n")]
    [InlineData("\e[?1h\e=Warning: a.profile expires in 3 days.\r\nPassword: \r\n", "Exported 2 keys at revision 57.")]
    [InlineData("{'level':'warn','msg':'unrecognized environment variable'}\r\n", "")]
    [InlineData("Exported 2 keys at revision 57.\n", "")]
    public void The_messages_that_a_terminal_has_added_to_an_export_are_skipped(string before, string after) =>
        Assert.All([Encoding.UTF8, Encoding.Unicode], encoding =>
        {
            using ImportFile file = Parse($"{before}{Exported}\r\n{after}", encoding);
            Assert.Equal(["/p/=", "/p/a=1"],
                file.Read().Select(pair => $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()}"));
        });

    [Theory]
    [InlineData("[{'key':'a','flags':7,'value':'MjA='}]")]
    [InlineData("[{'key':'a','flags':0,'value':'MjA=','namespace':'team','partition':'default'}]")]
    [InlineData("{'header':{},'count':'1','kvs':[{'key':'YQ==','createRevision':'2','modRevision':'2','value':'MjA='}]}")]
    public void The_dumps_of_Consul_and_of_grpcurl_are_decoded(string text)
    {
        using ImportFile file = Parse(text, Encoding.UTF8);
        Assert.Equal(["a=20"], file.Read().Select(pair => $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()}"));
    }

    [Theory]
    [InlineData("[{'key':'a','value':'text'}]")]
    [InlineData("[]")]
    public void An_array_is_not_taken_for_the_dump_of_Consul_without_its_flags(string text) =>
        Assert.Contains("consul kv export", Assert.Throws<InvalidDataException>(() => Parse(text, Encoding.UTF8)).Message);

    [Fact]
    public void The_summary_is_found_wherever_a_block_of_the_input_ends() => Assert.All(Enumerable.Range(65_400, 150), padding =>
    {
        using ImportFile file = Parse($"{new string(' ', padding)}{Exported}\r\nExported 2 keys at revision 57.", Encoding.UTF8);
        Assert.Equal(2, file.Count);
    });

    [Theory]
    [InlineData("'value':\n'", "x", "line 3: a string is longer than 1 MiB")]
    [InlineData("'lines':['a',\n'", "x", "line 3: a string is longer than 1 MiB")]
    [InlineData("'lines':[\n", "'1234567',", "line 3: the value that begins in line 2 is longer than 2 MiB")]
    public void A_value_above_the_limit_is_refused_before_its_end_is_read(string start, string repeated, string message)
    {
        string text = "{'keys':[\n{'key':'a'," + start + new StringBuilder().Insert(0, repeated, 4_000_000 / repeated.Length);
        using var input = new MemoryStream(Encoding.UTF8.GetBytes(text.Replace('\'', '"')));
        Assert.StartsWith(message,
            Assert.Throws<InvalidDataException>(() => ImportParser.Parse(input, 1 << 20, 2 << 20)).Message);
        Assert.InRange(input.Position, 1 << 20, 3 << 20);
    }

    [Theory]
    [InlineData("xxx")]
    [InlineData("x\\\"")]
    public void A_string_above_the_limit_is_not_held_in_memory(string repeated)
    {
        using var input = new MemoryStream(Encoding.UTF8.GetBytes(
            "{\"prefix\":\"" + new StringBuilder().Insert(0, repeated, 6 << 20)));
        long before = GC.GetAllocatedBytesForCurrentThread();

        Assert.Contains("longer than 16", Assert.Throws<InvalidDataException>(() => ImportParser.Parse(input, 16 << 20)).Message);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 4 << 20);
    }

    [Theory]
    [InlineData("x\\'", "x\"")]
    [InlineData("x\\\\", "x\\")]
    public void Long_strings_are_read_whole(string escaped, string plain) => Assert.All([Encoding.UTF8, Encoding.Unicode], each =>
    {
        int[] counts = [400_000, 1_500_000, 1];
        IEnumerable<string> pairs = counts.Select((count, key) => $"{{'key':'{key}','value':'{Repeat(escaped, count)}'}}");
        using ImportFile file = Parse($"{{'keys':[{string.Join(',', pairs)}]}}", each);
        Assert.True(counts.Select(count => Repeat(plain, count))
            .SequenceEqual(file.Read().Select(pair => pair.Value.ToStringUtf8())));

        static string Repeat(string text, int count) => new StringBuilder().Insert(0, text, count).ToString();
    });

    [Fact]
    public void The_digest_of_a_plan_is_the_hash_of_its_encoded_pairs()
    {
        using ImportFile file = Parse(Exported, Encoding.UTF8);
        byte[] hash = SHA256.HashData([.. file.Read().SelectMany(pair => pair.ToByteArray())]);
        Assert.Equal(Convert.ToHexString(hash[..8]),
            $"{new ImportPlanner(file, new(null, null, false, false, Leases: default)).RequestIn(clusterId: 0):X16}");
    }

    [Fact]
    public void A_file_that_is_cut_off_anywhere_is_refused() => Assert.All(Enumerable.Range(0, Exported.Length), length =>
        Assert.Equal("line 1: the file is empty or ends too early",
            Assert.Throws<InvalidDataException>(() => Parse(Exported[..length], Encoding.UTF8)).Message));

    [Theory]
    [InlineData("/p/a\n1\n", "line 1: invalid JSON")]
    [InlineData("[]", "line 1: expected a JSON object")]
    [InlineData("{}", "line 1: the field 'keys' is missing")]
    [InlineData("{'keys':[\n<<<<<<< HEAD", "line 2: invalid JSON")]
    [InlineData(Exported + "\n" + Exported, "line 2: invalid JSON")]
    [InlineData("{'keys':[\n{'key':'a','value':'ä'}]}", "line 2: the text is not valid Unicode")]
    [InlineData("{'keys':[{'key':'a','value':'\\ud800'}]}", "line 1: the text is not valid Unicode")]
    [InlineData("{'keys':[{'key':'a','value':1}]}", "line 1: 'value' must be a string")]
    [InlineData("{'keys':[{'key':'a','vaule':''}]}", "line 1: unknown field 'vaule'")]
    [InlineData("{'keys':[{'key':'a'}]}", "line 1: the value is missing")]
    [InlineData("{'keys':[{'key':'','value':''}]}", "line 1: the key is missing or empty")]
    [InlineData("{'keys':[{'key':'a','value':'','lines':[]}]}", "line 1: 'value' is given twice")]
    [InlineData("{'keys':[{'key':'a','valueBase64':'?'}]}", "line 1: 'valueBase64' is not valid base64")]
    [InlineData("{'keys':[{'key':'a','value':''},\n{'key':'a','value':''}]}", "line 2: the key 'a' is already in line 1")]
    [InlineData("{'prefix':'b','keys':[\n{'key':'a','value':''}]}", "line 2: the key 'a' does not begin with")]
    [InlineData("{'kvs':[{'key':'YQ=='}]}", "line 1: no key has a value")]
    [InlineData("{'kvs':[{'key':'YQ==','value':'','lease':'0'}],'more':false}", "line 1: no key has a value")]
    [InlineData("[{'key':'a','flags':0,'value':''},\n{'key':'b','flags':0,'value':'','namespace':'x'}]", "line 2: the keys are")]
    [InlineData("[{'key':'a','flags':0,'value':'','partition':'x'},\n{'key':'b','flags':0,'value':''}]", "line 2: the keys are")]
    [InlineData(Exported + "\r\nExported 3 keys at revision 5.", "line 1: the line 'Exported 3 keys at revision 5.' does")]
    [InlineData(Exported + "\r\nExported 2 keys at rev", "line 2: invalid JSON")]
    [InlineData(Exported + "\r\nExported 2 keys at revision 5.\r\n" + Exported, "line 3: invalid JSON")]
    [InlineData(Exported + "\r\nError: context deadline exceeded\r\n", "line 2: invalid JSON")]
    [InlineData("{'keys':[{'key':'a','value':''}\r\nExported 1 key at revision 5.\r\n", "line 2: invalid JSON")]
    [InlineData("Warning: soon\r\n{'keys':[\r\n?", "line 3: invalid JSON")]
    [InlineData("Warning: soon\r\n", "line 2: the file is empty")]
    public void An_error_names_its_line(string text, string message) => Assert.StartsWith(message.Replace('\'', '"'),
        Assert.Throws<InvalidDataException>(() => Parse(text, Encoding.Latin1)).Message);

    [Theory]
    [InlineData(Exported, "--dest-prefix=", "must not be empty")]
    [InlineData(Exported, "--dest-prefix=/prod", "ends with a slash")]
    [InlineData(Exported, "--prefix=/ --delete", "--prefix must begin with")]
    [InlineData(Exported, "--prefix=/p/b", "no key in the file")]
    [InlineData(Exported, "--no-dest-prefix", "would be empty")]
    [InlineData("{'prefix':'/p/','keys':[]}", "--delete", "a file without keys")]
    [InlineData("{'prefix':'/p','keys':[{'key':'/p/a','value':''}]}", "--delete", "longer names")]
    [InlineData(Response + "1}", "--delete", "give --prefix or --all-keys")]
    [InlineData(Response + "1}", "--dest-prefix=/q/", "does not name its prefix")]
    [InlineData(Response + "2}", "--prefix=/p/ --delete", "a limit or a filter")]
    public async Task Flags_that_would_write_or_delete_the_wrong_keys_are_refused(string text, string flags, string message)
    {
        (int code, _, string error) =
            await InProcessEtcdctl.RunAsync(["import", "-", "--endpoints=", .. flags.Split(' ')], text.Replace('\'', '"'));
        Assert.Contains(message, error);
        Assert.Equal(128, code);
    }

    private static ImportFile Parse(string text, Encoding encoding) =>
        ImportParser.Parse(new MemoryStream(encoding.GetBytes(
            (encoding is UnicodeEncoding && !text.StartsWith('\ufeff') ? "\ufeff" : "") + text.Replace('\'', '"'))));
}
