namespace Quorate.CommandLine.Tests;

/// <summary>Flags are parsed as in etcd's Go tools (spec 07 §1).</summary>
public sealed class FlagSetTests
{
    [Theory]
    [InlineData("put k v --lease 1f --prev-kv", "put k v")]
    [InlineData("--lease=1f put --prev-kv k v", "put k v")]
    [InlineData("put k --prev-kv=true --lease=1f -- v", "put k v")]
    [InlineData("put --prev-kv=T --lease 1f -- k v", "put k v")]
    public void Flags_may_appear_anywhere_before_a_double_dash(string line, string positional)
    {
        FlagSet flags = New();
        Assert.Equal(positional.Split(' '), flags.Parse(line.Split(' '), out int dashes));
        Assert.Equal(("1f", true), (flags.Text("lease"), flags.Boolean("prev-kv")));
        Assert.Equal(line.Contains(" -- ", StringComparison.Ordinal), dashes >= 0);
    }

    [Theory]
    [InlineData("-w json")]
    [InlineData("-wjson")]
    [InlineData("-w=json")]
    [InlineData("--write-out json")]
    [InlineData("--write-out=json")]
    [InlineData("-iwjson")]
    public void A_value_may_follow_its_flag_directly_or_after_a_space_or_an_equals_sign(string line)
    {
        FlagSet flags = New();
        Assert.Empty(flags.Parse(line.Split(' '), out _));
        Assert.Equal("json", flags.Text("write-out"));
    }

    [Theory]
    [InlineData("10", 10)]
    [InlineData("-10", -10)]
    [InlineData("0x10", 16)]
    [InlineData("0b101", 5)]
    [InlineData("017", 15)]
    [InlineData("0o17", 15)]
    [InlineData("1_000", 1000)]
    [InlineData("9223372036854775807", long.MaxValue)]
    [InlineData("-9223372036854775808", long.MinValue)]
    public void Integer_flags_accept_hexadecimal_octal_and_binary_prefixes(string text, long expected)
    {
        FlagSet flags = New();
        flags.Parse([$"--limit={text}"], out _);
        Assert.Equal(expected, flags.Integer("limit"));
    }

    /// <summary>Also checks that a comma inside quotes does not split a value.</summary>
    [Fact]
    public void A_repeated_list_flag_appends_its_values()
    {
        FlagSet flags = New();
        Assert.Equal(["127.0.0.1:2379"], flags.List("endpoints"));
        flags.Parse(["--endpoints", "a", "--endpoints=b,c", "--endpoints", "\"d,e\""], out _);
        Assert.Equal(["a", "b", "c", "d,e"], flags.List("endpoints"));
    }

    [Theory]
    [InlineData("--nonsense", "unknown flag: --nonsense")]
    [InlineData("-v", "unknown shorthand flag: 'v' in -v")]
    [InlineData("-ix", "unknown shorthand flag: 'x' in -ix")]
    [InlineData("--lease", "flag needs an argument: --lease")]
    [InlineData("-w", "flag needs an argument: 'w' in -w")]
    [InlineData("--limit=x", "invalid argument \"x\" for \"--limit\" flag: strconv.ParseInt: parsing \"x\": invalid syntax")]
    [InlineData("--limit=0x", "invalid argument \"0x\" for \"--limit\" flag: strconv.ParseInt: parsing \"0x\": invalid syntax")]
    [InlineData("--limit=9223372036854775808",
        "invalid argument \"9223372036854775808\" for \"--limit\" flag: "
        + "strconv.ParseInt: parsing \"9223372036854775808\": value out of range")]
    [InlineData("--prev-kv=yes",
        "invalid argument \"yes\" for \"--prev-kv\" flag: strconv.ParseBool: parsing \"yes\": invalid syntax")]
    [InlineData("--timeout=5", "invalid argument \"5\" for \"--timeout\" flag: time: missing unit in duration \"5\"")]
    [InlineData("--timeout=1m5x",
    "invalid argument \"1m5x\" for \"--timeout\" flag: time: unknown unit \"x\" in duration \"1m5x\"")]
    [InlineData("--timeout=abc", "invalid argument \"abc\" for \"--timeout\" flag: time: invalid duration \"abc\"")]
    [InlineData("--endpoints=a,\"b",
        "invalid argument \"a,\\\"b\" for \"--endpoints\" flag: "
        + "parse error on line 1, column 5: extraneous or missing \" in quoted-field")]
    [InlineData("--endpoints=a\"b",
        "invalid argument \"a\\\"b\" for \"--endpoints\" flag: parse error on line 1, column 2: bare \" in non-quoted field")]
    public void Invalid_flags_cause_the_same_error_messages_as_in_the_Go_etcdctl(string argument, string text)
    {
        CommandException error = Assert.Throws<CommandException>(() => New().Parse([argument], out _));
        Assert.Equal((ExitCodes.Error, text), (error.ExitCode, error.Message));
    }

    [Theory]
    [InlineData(FlagSet.Kind.Bytes, "2MiB", 2 << 20)]
    [InlineData(FlagSet.Kind.Bytes, "0x1b", 27)]
    [InlineData(FlagSet.Kind.Seconds, "5m", 300)]
    [InlineData(FlagSet.Kind.Seconds, "0x1d", 29)]
    internal void A_flag_that_counts_bytes_or_seconds_takes_units_and_Go_integers(FlagSet.Kind kind, string text, long expected)
    {
        FlagSet flags = new FlagSet().Add("amount", kind, "0", "");
        flags.Parse(["--amount", text], out _);
        Assert.Equal(expected, flags.Integer("amount"));
    }

    private static FlagSet New() => new FlagSet()
        .Add("endpoints", FlagSet.Kind.List, "127.0.0.1:2379", "")
        .Add("interactive", FlagSet.Kind.Boolean, "false", "", 'i')
        .Add("lease", FlagSet.Kind.Text, "0", "")
        .Add("limit", FlagSet.Kind.Integer, "0", "")
        .Add("prev-kv", FlagSet.Kind.Boolean, "false", "")
        .Add("timeout", FlagSet.Kind.Duration, "5s", "")
        .Add("write-out", FlagSet.Kind.Text, "simple", "", 'w');
}
