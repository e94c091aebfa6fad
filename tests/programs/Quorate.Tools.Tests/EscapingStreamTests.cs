using System.Text;
using Quorate.Etcdctl.Output;

namespace Quorate.Tools.Tests;

/// <summary>Escape sequences in keys, values and names must not reach the user's terminal.</summary>
public sealed class EscapingStreamTests
{
    [Fact]
    public void Invalid_UTF8_is_escaped_in_terminal_output()
    {
        var terminal = new MemoryStream();
        new EscapingStream(terminal).Write([0x9b, .. "31mÛ"u8, 0xe2, 0x9b]);
        Assert.Equal("\\x9b31mÛ\\xe2\\x9b", Encoding.UTF8.GetString(terminal.ToArray()));
    }

    [Theory]
    [InlineData("plain äöü 漢字 🙂\n\ttext\n", "plain äöü 漢字 🙂\n\ttext\n")]
    [InlineData("\u001b[2J\u001b]0;title\u0007", "\\x1b[2J\\x1b]0;title\\x07")]
    [InlineData("a\u202eb 👩\u200d💻", "a\\u202eb 👩\u200d💻")]
    [InlineData("safe\rfake", "safe\\x0dfake")]
    [InlineData("a\u0000b\u007fc\u009b31m", "a\\x00b\\x7fc\\x9b31m")]
    public void Control_characters_other_than_newline_and_tab_are_escaped_in_terminal_output(string written, string shown)
    {
        var terminal = new MemoryStream();
        new EscapingStream(terminal).Write(Encoding.UTF8.GetBytes(written));
        Assert.Equal(shown, Encoding.UTF8.GetString(terminal.ToArray()));
    }
}
