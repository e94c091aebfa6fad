using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Quorate.Server.Hosting.Configuration;

/// <summary>Parses the first document of a YAML text. Every JSON text is also valid YAML.</summary>
internal sealed class YamlFile
{
    private readonly Parser _parser;
    private readonly Dictionary<AnchorName, YamlValue> _anchors = [];

    private YamlFile(TextReader text) => _parser = new Parser(text);

    /// <summary>Returns the top-level value. Throws a <see cref="YamlException"/> if the text is malformed.</summary>
    /// <param name="ignored">Receives each document after the first, so that the caller can warn that it is not used.</param>
    public static YamlValue Read(string text, Action<YamlValue>? ignored = null)
    {
        // Non-breaking spaces look like normal ones, but YAML does not treat them as spaces, so replace them.
        using var reader = new StringReader(text.Replace('\u00a0', ' '));
        var file = new YamlFile(reader);
        try
        {
            file._parser.Consume<StreamStart>();
            YamlValue first = file._parser.TryConsume<DocumentStart>(out _) ? file.Value() : new YamlValue.Mapping([]);
            file.ReadRest(ignored ?? (_ => { }));
            return first;
        }
        catch (InvalidOperationException error)
        {
            // The parser throws this for some malformed texts, instead of a YamlException.
            Mark place = file._parser.Current?.End ?? Mark.Empty;
            throw new YamlException(place, place, "the text is malformed", error);
        }
    }

    private void ReadRest(Action<YamlValue> ignored)
    {
        try
        {
            while (_parser.TryConsume<DocumentEnd>(out _) && _parser.TryConsume<DocumentStart>(out _))
            {
                ignored(Value());
            }
        }
        catch (Exception error) when (error is YamlException or InvalidOperationException)
        {
            // etcd never reads beyond the first document, so a malformed later one must not stop the start either.
            ignored(new YamlValue.Scalar("", IsPlain: false) { Line = (int)(_parser.Current?.End.Line ?? 0) });
        }
    }

    private YamlValue Value()
    {
        if (_parser.Accept<AnchorAlias>(out _))
        {
            AnchorAlias alias = _parser.Consume<AnchorAlias>();
            return _anchors.TryGetValue(alias.Value, out YamlValue? known)
                ? known
                : throw new YamlException(alias.Start, alias.End, $"unknown anchor '{alias.Value}' referenced");
        }

        AnchorName anchor = (_parser.Current as NodeEvent)?.Anchor ?? AnchorName.Empty;
        int line = (int)(_parser.Current?.Start.Line ?? 0);
        YamlValue value = Node() with { Line = line };
        if (!anchor.IsEmpty)
        {
            _anchors[anchor] = value;
        }

        return value;
    }

    private YamlValue Node()
    {
        if (_parser.TryConsume<SequenceStart>(out _))
        {
            return Sequence();
        }

        return _parser.TryConsume<MappingStart>(out _) ? Mapping() : Scalar();
    }

    private YamlValue.Scalar Scalar()
    {
        Scalar scalar = _parser.Consume<Scalar>();
        if (GarbledText.IsIn(scalar.Value))
        {
            throw new YamlException(scalar.Start, scalar.Start, $"the text {GarbledText.Complaint}");
        }

        // Word processors replace quotes by typographic ones, which YAML treats as part of the text. Remove such a pair, and
        // treat the value as quoted.
        return scalar.Style == ScalarStyle.Plain && scalar.Value is [var first, .. var inner, var last] && IsQuotes(first, last)
            ? new YamlValue.Scalar(inner, IsPlain: false)
            : new YamlValue.Scalar(scalar.Value, scalar.Style == ScalarStyle.Plain);
    }

    private static bool IsQuotes(char first, char last) =>
        (first, last) is ('“' or '„' or '”', '”' or '“') or ('‘' or '‚' or '’', '’' or '‘') or ('«', '»');

    private YamlValue.Sequence Sequence()
    {
        List<YamlValue> items = [];
        while (!_parser.TryConsume<SequenceEnd>(out _))
        {
            items.Add(Value());
        }

        return new YamlValue.Sequence(items);
    }

    private YamlValue.Mapping Mapping()
    {
        List<(string, YamlValue, int)> entries = [];
        while (!_parser.TryConsume<MappingEnd>(out _))
        {
            YamlValue key = Value(), value = Value();
            if (key is YamlValue.Scalar { Text: "<<" } && value is YamlValue.Mapping merged)
            {
                // Entries written in the mapping itself override merged ones, so put the merged ones first.
                entries.InsertRange(0, merged.Entries);
            }
            else if (key is YamlValue.Scalar name)
            {
                entries.Add((name.Text, value, name.Line));
            }
        }

        return new YamlValue.Mapping(entries);
    }
}
