package assistant

import (
	"strings"
	"unicode"
)

// stopWords are frequent words that tell languages in Latin letters apart.
var stopWords = map[string]string{
	"en": "the and is are was were to of in that it you your for with not this have has had my our be on at i we he she me us can will would from they their what how a an does did who why which when if or but by as its",
	"de": "der die das und ist nicht ich ein eine zu mit den von auf für im es sie wir dem auch wie bei nach kann mein",
	"fr": "le la les et est un une des du je pas que qui dans pour vous nous sur avec ce mon il elle au ne",
	"es": "el la los las y es un una que de en no por con para mi se lo su muy está como pero más",
	"it": "il lo la gli e è un una che di non per con sono mi ho della del nel come più questo ma si",
	"pt": "o a os as e é um uma que de não para com meu minha em do da no na se por mais como está",
	"nl": "de het een en is niet ik van op te dat die voor met zijn er aan maar mijn wij u kan naar ook",
	"sv": "och det är en ett som på inte jag att för med av till den har vi min kan om när från men",
	"da": "og det er en et som på ikke jeg at for med af til den har vi min kan om når fra men blev",
	"pl": "i w nie to jest się na z do że jak mój czy ale po co od tak mam był przez dla",
	"cs": "a je se na to že v s ne jak ale do by pro když můj jsem byl jsou od který si",
	"tr": "ve bir bu için çok ile ne ama değil ben var da de mi gibi daha olarak kadar sonra",
	"fi": "ja on ei se että oli en minun mutta kun niin ovat olen tämä hän kuin mitä voi",
	"ro": "și în nu este un o la pe cu de că mai pentru sunt am din care mi ce foarte",
	"hu": "a az és nem egy hogy is van meg de ez csak mint volt már vagy nagyon ha be",
	"id": "yang dan di ini itu dengan untuk tidak dari saya ke pada adalah ada akan bisa sudah",
	"vi": "và là của không có cho tôi được một này trong với các đã rất những để người",
}

var stopSets = func() map[string]map[string]bool {
	sets := map[string]map[string]bool{}
	for code, words := range stopWords {
		sets[code] = map[string]bool{}
		for w := range strings.FieldsSeq(words) {
			sets[code][w] = true
		}
	}
	return sets
}()

// scripts belong to one language, or nearly so.
var scripts = []struct {
	code  string
	table *unicode.RangeTable
}{
	{"ja", unicode.Hiragana}, {"ja", unicode.Katakana}, {"ko", unicode.Hangul}, {"zh", unicode.Han}, {"ru", unicode.Cyrillic}, {"ar", unicode.Arabic},
	{"he", unicode.Hebrew}, {"el", unicode.Greek}, {"hi", unicode.Devanagari}, {"th", unicode.Thai}, {"bn", unicode.Bengali}, {"ta", unicode.Tamil},
}

// Language returns the ISO 639-1 code of the language that most of the texts are in, or "" if it is
// not clear.
func Language(texts []string) string {
	letters, count := 0, map[string]int{}
	words, stops := 0, map[string]int{}
	for _, text := range texts {
		for _, r := range text {
			if !unicode.IsLetter(r) {
				continue
			}
			letters++
			for _, s := range scripts {
				if r > unicode.MaxLatin1 && unicode.Is(s.table, r) {
					count[s.code]++
					break
				}
			}
		}
		for w := range strings.FieldsFuncSeq(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && r != '\'' }) {
			words++
			for code, set := range stopSets {
				if set[w] {
					stops[code]++
				}
			}
		}
	}
	if letters == 0 {
		return ""
	}
	if count["ja"]*20 > letters { // Japanese has many Chinese characters
		return "ja"
	}
	for _, s := range scripts {
		if count[s.code]*2 > letters {
			if s.code == "ru" && strings.ContainsAny(strings.Join(texts, " "), "іїєґІЇЄҐ") {
				return "uk"
			}
			return s.code
		}
	}
	best, second := "", 0
	for _, code := range sortedKeys(stops) {
		switch {
		case best == "" || stops[code] > stops[best]:
			if best != "" {
				second = max(second, stops[best])
			}
			best = code
		default:
			second = max(second, stops[code])
		}
	}
	if best == "" || stops[best] < 2 || stops[best]*12 < words || stops[best] == second {
		return ""
	}
	return best
}
