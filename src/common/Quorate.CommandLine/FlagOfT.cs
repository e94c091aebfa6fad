namespace Quorate.CommandLine;

/// <summary>The declaration of a flag, with the type of its value. <see cref="Flag"/> creates it.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
internal sealed class Flag<T>(FlagSet.Flag definition, Func<FlagSet, T> read)
{
    public string Name => definition.Name;

    public FlagSet.Flag Definition => definition;

    public static implicit operator FlagSet.Flag(Flag<T> flag) => flag.Definition;

    public T Read(FlagSet flags) => read(flags);

    /// <summary>The same flag, for a command in which it needs another help text.</summary>
    public Flag<T> WithHelp(string help) => new(definition with { Description = help }, read);

    public Flag<T> WithDefault(string initial) => new(definition with { Default = initial }, read);

    public Flag<T> Required() => new(definition with { IsRequired = true }, read);

    /// <summary>Gives shells values to complete. Other values stay valid.</summary>
    public Flag<T> Suggest(params IReadOnlyList<string> values) => new(definition with { Suggestions = values }, read);

    /// <summary>
    /// Returns a flag that refuses a value that the user has set if it fails a test. The default is not tested.
    /// </summary>
    /// <param name="requirement">Follows the flag's name in the error, such as "must not be empty".</param>
    public Flag<T> Where(Func<T, bool> isValid, string requirement) => Checked(flags =>
        read(flags) is var value && (!flags.IsSet(Name) || isValid(value)) ? value
            : throw CommandException.BadArguments($"--{Name} {requirement}"));

    /// <summary>Converts the value. The function throws a <see cref="CommandException"/> for an invalid one.</summary>
    public Flag<TResult> Select<TResult>(Func<T, TResult> convert) => Checked(flags => convert(read(flags)));

    /// <summary>Like <see cref="Select"/>, but the value is null if the flag is not given.</summary>
    public Flag<TResult?> IfSet<TResult>(Func<T, TResult> convert)
        where TResult : struct =>
        Checked<TResult?>(flags => flags.IsSet(Name) ? convert(read(flags)) : null);

    private Flag<TResult> Checked<TResult>(Func<FlagSet, TResult> readChecked) =>
        new(definition with { Check = flags => readChecked(flags) }, readChecked);
}
