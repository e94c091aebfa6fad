namespace Quorate.CommandLine.Tests;

public sealed class ShellCommandTextTests
{
    [Theory]
    [InlineData("http://a:2380,http://b:2380", "http://a:2380,http://b:2380")]
    [InlineData("", "''")]
    [InlineData("it's $HOME", @"'it'\''s $HOME'")]
    [InlineData("m\u001b[2J\n", @"$'m\x1b[2J\x0a'")]
    [InlineData("a\u3164b", @"$'a\xe3\x85\xa4b'")]
    public void Quote_escapes_shell_metacharacters_and_control_characters(string word, string expected) =>
        Assert.Equal(expected, ShellCommandText.Quote(word));
}
