using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol.Text;

namespace Quorate.Tools.Tests;

/// <summary>Text from other people must not control a terminal or reorder a line, but ordinary names stay readable.</summary>
[Collection("console")]
public sealed class InvisibleCharEscaperTests
{
    [Theory]
    [InlineData("a\u202eb\u2066\u200f\u061c", @"a\u202eb\u2066\u200f\u061c")]
    [InlineData("\e[2J\u007f\u009b\0", @"\u001b[2J\u007f\u009b\u0000")]
    [InlineData("a\u200b\u00ad\ufeff\u2028\u3164", @"a\u200b\u00ad\ufeff\u2028\u3164")]
    [InlineData("true\rfalse", @"true\rfalse")]
    [InlineData("ro\u200dot é\u200d\u200d", "ro\\u200dot é\u200d\\u200d")]
    [InlineData("a\U000e0041", @"a\udb40\udc41")]
    public void Invisible_characters_get_escapes_that_a_JSON_parser_reads_back(string text, string shown)
    {
        Assert.Equal(shown, InvisibleCharEscaper.Lines(text));
        Assert.Equal(shown, InvisibleCharEscaper.Lines(shown));
        Assert.Equal(text, JsonNode.Parse($"\"{shown}\"")!.GetValue<string>());
    }

    [Theory]
    [InlineData("Zürich e\u0301 東京 القاهرة חיפה")]
    [InlineData("می\u200cخواهم")]
    [InlineData("🙂 👩\u200d💻 ❤\ufe0f\u200d🔥 1\ufe0f\u20e3 🇨🇭")]
    public void Names_in_any_script_are_unchanged(string text) => Assert.Equal(text, InvisibleCharEscaper.OneLine(text));

    [Fact]
    public void Line_breaks_and_tabs_are_escaped_only_in_text_that_must_be_one_line()
    {
        Assert.Equal("a\n\tb\r\n", InvisibleCharEscaper.Lines("a\n\tb\r\n"));
        Assert.Equal(@"a\n\tb\r\n", InvisibleCharEscaper.OneLine("a\n\tb\r\n"));
    }

    [Fact]
    public async Task The_writer_escapes_whichever_method_is_called()
    {
        using var output = new StringWriter();
        using var writer = new EscapingWriter(output);

        writer.Write('\e');
        writer.Write("\u202e".AsSpan());
        await writer.WriteLineAsync("\u2066");
        writer.WriteLine();

        Assert.Equal("\\u001b\\u202e\\u2066\n\n", output.ToString());
    }

    [Theory]
    [InlineData(false, "\e\u202e\n[\0\u202e\n")]
    [InlineData(true, "\\x1b\\u202e\n[\\x00\\u202e\n")]
    public void Keys_and_values_reach_a_script_unchanged(bool isTerminal, string printed)
    {
        using var output = new MemoryStream();
        Stream real = Printer.Output;
        Printer.Output = isTerminal ? new EscapingStream(output) : output;
        var printer = Printer.For("simple", isHex: false);
        Printer.Output = real;

        printer.Bytes(ByteString.CopyFromUtf8("\e\u202e"));
        printer.ExactLine("[\0\u202e");

        Assert.Equal(printed, Encoding.UTF8.GetString(output.ToArray()));
    }
}
